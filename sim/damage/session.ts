// The requests of a damage trial's clients and operator.
import { silentLogger } from '@apogee/base'
import { Breach } from '@apogee/base/testing/breach'
import { credentialsFor } from '@apogee/broker/testing'
import { sleep } from '@apogee/env'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import {
  type ClientRequest,
  HandlerRegistry,
  RemotingClient,
  type Response,
  ServerSigner,
} from '@apogee/remoting'
import type { Member, Site } from './site.ts'

/** A normal user, which the workload creates. */
export const USER = 'shop'

const PAUSE_MIN_MS = 50
const PAUSE_MAX_MS = 800
const REQUEST_MS = 10_000
const { SERVICE_NOT_AVAILABLE, SUCCESS, SYSTEM_BUSY, SYSTEM_ERROR } = ResponseCode
const TEMPORARY = new Set<number>([SERVICE_NOT_AVAILABLE, SYSTEM_BUSY, SYSTEM_ERROR])

interface AskOptions {
  readonly asUser?: boolean
  /** Called before the request is repeated. */
  readonly onRetry?: () => void
}

export class Session {
  readonly site: Site
  /** Handles the requests of brokers. */
  readonly registry: HandlerRegistry = new HandlerRegistry()
  readonly client: RemotingClient
  private readonly userClient: RemotingClient

  constructor(site: Site) {
    const clientOf = (user: string): RemotingClient => {
      const signer = new ServerSigner(credentialsFor(user))
      const deps = { env: site.env, log: silentLogger, registry: this.registry, signer }
      return new RemotingClient({ serializeType: 1 }, deps)
    }
    this.site = site
    this.client = clientOf('admin')
    this.userClient = clientOf(USER)
  }

  /** The members that have a log and have not refused to start. */
  get brokers(): Member[] {
    return this.site.members.filter(({ isWitness, refusal }) => !isWitness && refusal === null)
  }

  get isRaft(): boolean {
    return this.site.topology === 'raft' || this.site.topology === 'witness'
  }

  async close(): Promise<void> {
    await Promise.all([this.client.close(), this.userClient.close()])
  }

  /** Polls a condition. Resolves to false if it does not hold in time. */
  async comesTrue(condition: () => Promise<boolean> | boolean): Promise<boolean> {
    const { clock } = this.site.env
    const endMs = clock.monotonicMs() + this.site.patienceMs
    for (let ms = PAUSE_MIN_MS; !(await condition()); ms = Math.min(2 * ms, PAUSE_MAX_MS)) {
      if (clock.monotonicMs() > endMs) return false
      await sleep(clock, ms)
    }
    return true
  }

  /** Repeats a request while it fails temporarily, and throws a Breach if it keeps failing. */
  async ask(member: Member, request: ClientRequest, options: AskOptions = {}): Promise<Response> {
    const client = options.asUser === true ? this.userClient : this.client
    let response: Response | undefined
    let problem = 'it has refused to start'
    await this.comesTrue(async () => {
      if (member.refusal !== null) return true
      try {
        response = await client.invoke(member.address, request, REQUEST_MS)
        // A member that has just restarted may not be reachable for a change of users yet.
        const isUnconfirmed = response.remark?.includes('[USERS_NOT_CONFIRMED]') === true
        if (!TEMPORARY.has(response.code) && !isUnconfirmed) return true
        problem = `${response.code} ${response.remark}`
      } catch (error) {
        problem = (error as Error).message
      }
      response = undefined
      options.onRetry?.()
      return false
    })
    if (response === undefined)
      throw new Breach(`request ${request.code} to ${member.name} fails: ${problem}`)
    return response
  }

  /** Like `ask`, for a request that must succeed. */
  async call(member: Member, request: ClientRequest): Promise<Response> {
    const response = await this.ask(member, request)
    if (response.code === SUCCESS) return response
    const { code, remark } = response
    throw new Breach(`${member.name} refuses request ${request.code}: ${code} ${remark}`)
  }

  async configure(
    key: string,
    value: string | number,
    members: readonly Member[] = this.brokers,
  ): Promise<void> {
    const body = Buffer.from(`${key}=${value}\n`)
    const request = { code: RequestCode.UPDATE_BROKER_CONFIG, body }
    await Promise.all(members.map((member) => this.call(member, request)))
  }

  /** Waits until one of the candidates is the master, and returns it. */
  async leader(candidates: readonly Member[] = this.brokers): Promise<Member> {
    let leader: Member | undefined
    let problem = ''
    const isElected = async (): Promise<boolean> => {
      for (const member of candidates) {
        const status = await this.status(member)
        const isLeader = !this.isRaft || status['raftRole'] === 'leader'
        if (isLeader && status['brokerId'] === '0') leader = member
        problem = status['raftProblem_0'] ?? status['replicationProblem'] ?? ''
      }
      return leader !== undefined
    }
    if (await this.comesTrue(isElected)) return leader!
    throw new Breach(`${candidates.map(({ name }) => name).join(' or ')} does not lead ${problem}`)
  }

  /** Waits until every broker has the log up to its present end. */
  async untilReplicated(): Promise<void> {
    // A master that is still starting does not report the end.
    const endOf = async (member: Member): Promise<number> =>
      Number((await this.status(member))['commitLogMaxOffset'])
    let ends: number[] = []
    let goal = Number.NaN
    const isReplicated = async (): Promise<boolean> => {
      ends = await Promise.all(this.brokers.map(endOf))
      goal = Math.min(goal || Number.POSITIVE_INFINITY, Math.max(...ends))
      return Math.min(...ends) >= goal
    }
    if (!(await this.comesTrue(isReplicated)))
      throw new Breach(`the logs end at different offsets: ${ends.join(', ')}`)
  }

  async status(member: Member): Promise<Readonly<Record<string, string>>> {
    const { body } = await this.call(member, { code: RequestCode.GET_BROKER_RUNTIME_INFO })
    return (JSON.parse(body.toString()) as { table: Record<string, string> }).table
  }
}

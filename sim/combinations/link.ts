import { silentLogger } from '@apogee/base'
import { Breach } from '@apogee/base/testing/breach'
import { LanguageCode, RequestCode, ResponseCode } from '@apogee/protocol'
import {
  type ClientRequest,
  HandlerRegistry,
  RemotingClient,
  type Response,
} from '@apogee/remoting'
import { type ClientProcess, POLL_MS } from './client-process.ts'

export type Language = 'java' | 'go'

const HEARTBEAT_MS = 30_000
const PAUSE_MS = 500
const WAIT_MAX_MS = 60_000
const ONEWAY_LATE_MAX_MS = 40
const { SERVICE_NOT_AVAILABLE, SYSTEM_BUSY, SYSTEM_ERROR } = ResponseCode
/** An overloaded broker may also respond with these codes, after which the application repeats its request. */
const UNCONFIRMED: readonly number[] = [
  ResponseCode.FLUSH_DISK_TIMEOUT,
  ResponseCode.FLUSH_SLAVE_TIMEOUT,
]

/** Returns a request with these header fields. */
export function requestOf(code: number, header: object): ClientRequest {
  const fields = Object.entries(header).filter(([, value]) => value !== undefined)
  return { code, fields: new Map(fields.map(([name, value]) => [name, String(value)])) }
}

/** The connection of a Java or Go client to the master, with its heartbeats. */
export class Link {
  readonly process: ClientProcess
  readonly language: Language
  readonly registry: HandlerRegistry = new HandlerRegistry()
  private readonly remoting: RemotingClient
  private readonly heartbeat: ClientRequest | null

  /** `groups` has the producers and consumers for the heartbeat. */
  constructor(process: ClientProcess, language: Language, groups: object | null) {
    this.process = process
    this.language = language
    this.remoting = new RemotingClient(
      { tickMs: 5000, language: language === 'go' ? LanguageCode.GO : LanguageCode.JAVA },
      { env: process.env, log: silentLogger, registry: this.registry },
    )
    const data = { clientID: process.address, producerDataSet: [], consumerDataSet: [], ...groups }
    const body = Buffer.from(JSON.stringify(data))
    this.heartbeat = groups === null ? null : { code: RequestCode.HEART_BEAT, body }
  }

  /** Sends the first heartbeat. Another follows each interruption at once, which keeps a run short. */
  async start(): Promise<void> {
    const { process } = this
    const beat = (): Promise<Response> => this.poll(this.heartbeat!)
    process.every(HEARTBEAT_MS, beat)
    process.scene.onRecovered.push(() => process.env.clock.soon(() => process.spawn(beat())))
    const { code, remark } = await beat()
    if (code !== ResponseCode.SUCCESS) throw new Breach(`refused: a heartbeat: ${remark}`)
  }

  /** Repeats a request while the master is unavailable. The broker may then have executed it twice. */
  ask(request: ClientRequest): Promise<Response> {
    return this.repeat(request, () => this.process.owner?.doubt())
  }

  /** The same for a request that can be repeated without effect. */
  poll(request: ClientRequest): Promise<Response> {
    return this.repeat(request, () => {})
  }

  /** Java writes a one-way request from another thread, so the caller's next request can overtake it. */
  oneway(request: ClientRequest): void {
    const { env, owner } = this.process
    const isLate = owner!.draw(4) > 0
    if (isLate) env.clock.after(owner!.draw(ONEWAY_LATE_MAX_MS), () => this.onewayNow(request))
    else this.onewayNow(request)
  }

  private onewayNow(request: ClientRequest): void {
    const { owner, scene } = this.process
    const address = scene.masterAddress
    if (scene.isInterrupted) owner!.doubt()
    if (address !== null) this.remoting.oneway(address, request).catch(() => owner!.doubt())
  }

  private async repeat(request: ClientRequest, lost: () => void): Promise<Response> {
    const { process, remoting } = this
    const { scene } = process
    let problem = 'there is no master'
    for (const endMs = scene.nowMs + WAIT_MAX_MS; scene.nowMs < endMs; ) {
      const address = scene.masterAddress
      if (address !== null) {
        try {
          const response = await remoting.invoke(address, request, 2 * POLL_MS)
          const { code } = response
          const isDown = code === SYSTEM_ERROR && scene.isInterrupted
          const isSlow = scene.plan.overload !== undefined && UNCONFIRMED.includes(code)
          if (code !== SERVICE_NOT_AVAILABLE && code !== SYSTEM_BUSY && !isDown && !isSlow)
            return response
          problem = `${code} ${response.remark}`
        } catch (error) {
          problem = (error as Error).message
          lost()
        }
      }
      await process.sleep(PAUSE_MS)
    }
    throw new Breach(`stuck: request ${request.code}: ${problem}`)
  }
}

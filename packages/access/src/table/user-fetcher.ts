import { ApogeeError, isMalformed, LimitedLog } from '@apogee/base'
import { sleep, type Timer } from '@apogee/env'
import {
  ACL_BODY_LIMITS,
  AclInfoList,
  type BodyCodec,
  decodeBody,
  RequestCode,
  ResponseCode,
  UserInfoList,
} from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import type { AccessControl } from '../access-control.ts'
import type { Rule, User } from '../model.ts'
import { isTombstone, type Register } from '../registers.ts'
import { UserTable } from '../user-table.ts'
import { flagsOfUserInfo, rulesOfAclInfo, userOfSubject } from '../wire-forms.ts'
import { differing, SYNC_TIMEOUT_MS, SYNC_UNSUPPORTED, UserExchange } from './user-exchange.ts'
import { bucketOf } from './user-records.ts'

export interface UserFetcherDeps {
  /** It must sign with the inner credentials. */
  client: Pick<RemotingClient, 'invoke'>
  /** Returns the addresses of brokers. */
  brokers: () => Promise<string[]>
}

const PERIOD_MS = 1000
/** The period at a broker that sends all users each time, because it does not know SYNC_USERS. */
const LISTING_PERIOD_MS = 5000
/** Shortest time between the starts of two fetches. */
const PAUSE_MS = 200
/** A fetch tries this many brokers. */
const ATTEMPTS_MAX = 3

/** Keeps the users of a standalone proxy equal to those of a broker. It never sends users. */
export class UserFetcher {
  /** Whether a fetch has succeeded. The users of the last one stay valid while no broker answers. */
  hasUsers = false
  /** Why the last fetch has failed; null when it has not. */
  problem: string | null = null
  private readonly control: AccessControl
  private readonly deps: UserFetcherDeps
  private readonly log: LimitedLog
  /** The broker that has answered last. */
  private source: string | null = null
  private attempts = 0
  private seen = { digest: '', filesDigest: '', bucketDigests: [] as readonly string[] }
  private isListing = false
  private startedMs = Number.NEGATIVE_INFINITY
  private last: Promise<void> = Promise.resolve()
  private next: Promise<void> | null = null
  private timer: Timer | null = null
  private isStopped = false

  constructor(control: AccessControl, deps: UserFetcherDeps) {
    const { clock, log } = control.deps
    this.control = control
    this.deps = deps
    this.log = new LimitedLog(log, () => clock.monotonicMs(), 60_000)
  }

  start(): void {
    void this.refresh()
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  /** Resolves after a fetch that has begun after this call, whether or not it has succeeded. */
  refresh(): Promise<void> {
    const { clock } = this.control.deps
    this.next ??= this.last.then(async () => {
      const pauseMs = this.startedMs + PAUSE_MS - clock.monotonicMs()
      if (pauseMs > 0) await sleep(clock, pauseMs)
      this.next = null
      this.startedMs = clock.monotonicMs()
      this.timer?.cancel()
      if (!this.isStopped) await this.fetch()
      if (this.isStopped) return
      const periodMs = this.isListing ? LISTING_PERIOD_MS : PERIOD_MS
      this.timer = clock.after(periodMs, () => void this.refresh())
    })
    this.last = this.next
    return this.next
  }

  private async fetch(): Promise<void> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX && !this.isStopped; attempt++) {
      try {
        this.source ??= await this.nextBroker()
        await this.fetchFrom(this.source)
        this.hasUsers = true
        this.problem = null
        return
      } catch (error) {
        const { message } = error as Error
        this.problem = this.source === null ? message : `${this.source}: ${message}`
        if (this.source === null) break
        this.source = null
        this.isListing = false
      }
    }
    if (this.isStopped) return
    this.log.warn(
      'users_not_fetched',
      { reason: this.problem },
      'The proxy could not fetch users and rules from a broker; it keeps its cached copy and will retry',
    )
  }

  private async nextBroker(): Promise<string> {
    const brokers = await this.deps.brokers()
    if (brokers.length === 0) throw new Error('no broker is registered')
    return brokers[this.attempts++ % brokers.length]!
  }

  private async fetchFrom(address: string): Promise<void> {
    try {
      if (!this.isListing) return await this.mirror(address)
    } catch (error) {
      if ((error as ApogeeError).code !== SYNC_UNSUPPORTED) throw error
    }
    await this.list(address)
    this.isListing = true
  }

  private async mirror(address: string): Promise<void> {
    const { control, seen } = this
    const password = control.inner?.secretKey ?? ''
    const deps = { client: this.deps.client, clock: control.deps.clock, password }
    const exchange = new UserExchange(address, new Map(), deps)
    const reply = await exchange.ask({ digest: seen.digest, isProxy: true })
    const buckets = differing(seen.bucketDigests, reply.bucketDigests)
    if (buckets.length > 0) {
      const pages: Register[][] = []
      // A proxy replaces whole buckets and never merges, so it needs no tombstones.
      await exchange.pull(buckets, (page) => pages.push(page.filter((one) => !isTombstone(one))))
      const outdated = new Set(buckets)
      const names = [...control.table.names()].filter((name) => outdated.has(bucketOf(name)))
      control.table.replace(names, pages.flat())
      this.seen = { ...seen, digest: reply.digest, bucketDigests: reply.bucketDigests }
    }
    if (reply.filesDigest === seen.filesDigest) return
    const files = new UserTable(() => 0)
    files.merge((await exchange.ask({ files: true })).registers)
    control.fileUsers = new Map(files.list().map((user) => [user.name, user]))
    control.revocations.check()
    this.seen.filesDigest = reply.filesDigest
  }

  /** Reads all users and rules with the requests that Apache's broker has. */
  private async list(address: string): Promise<void> {
    const infos = await this.listed(address, RequestCode.AUTH_LIST_USER, UserInfoList)
    const rulesByName = new Map<unknown, Rule[]>()
    for (const acl of await this.listed(address, RequestCode.AUTH_LIST_ACL, AclInfoList)) {
      const rules = rulesOfAclInfo(acl)
      // A user with a rule that cannot be read gets none, because that rule may deny what the others allow.
      if (!isMalformed(rules)) rulesByName.set(userOfSubject(acl.subject), rules)
      else {
        this.log.warn(
          'user_rules_unreadable',
          { subject: acl.subject, reason: rules.detail },
          'A rule from the broker cannot be parsed; its user has no permissions on this proxy',
        )
      }
    }
    const users = new Map<string, User>()
    for (const info of infos) {
      const { password, username: name } = info
      const flags = flagsOfUserInfo(info)
      if (!name || !password || isMalformed(flags)) continue
      const rules = rulesByName.get(name) ?? []
      users.set(name, {
        name,
        passwords: [password],
        isSuper: false,
        isEnabled: true,
        ...flags,
        rules,
      })
    }
    this.control.table.replace(this.control.table.names(), [])
    this.control.fileUsers = users
    this.control.revocations.check()
    this.seen = { digest: '', filesDigest: '', bucketDigests: [] }
  }

  private async listed<T>(address: string, code: number, codec: BodyCodec<T[]>): Promise<T[]> {
    const { body, ...answer } = await this.deps.client.invoke(address, { code }, SYNC_TIMEOUT_MS)
    if (answer.code !== ResponseCode.SUCCESS) {
      const text = `code ${answer.code}: ${(answer.remark ?? '').slice(0, 300)}`
      throw new ApogeeError('USER_SYNC_REFUSED', text)
    }
    const items = body.length === 0 ? [] : decodeBody(codec, body, ACL_BODY_LIMITS)
    // The detail could quote a password.
    if (isMalformed(items)) throw new ApogeeError('USER_SYNC_INVALID', items.code)
    return items
  }
}

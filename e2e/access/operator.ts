// An administrator who prepares users, rules, topics and groups with signed requests, in the same way for both products.
import { equal } from 'node:assert/strict'
import { ApogeeRequestCode, RequestCode } from '@apogee/protocol'
import type { Frame } from '../harness/frames.ts'
import { type Fields, type Keys, RawClient } from '../harness/raw-client.ts'
import { type UntilOptions, until } from '../harness/until.ts'
import { ADMIN } from './conf.ts'

export const WAIT_LIMIT_MS = 60_000
export const POLLING: UntilOptions = { pollMs: 50, failFast: true }

/** One entry of a policy, as it travels. */
export interface Entry {
  resource: string
  actions: readonly string[]
  sourceIps?: readonly string[]
  decision: 'Allow' | 'Deny'
}

/** Actions by resource: `{ 'Topic:orders': 'Pub,Sub' }`. */
export type Grants = Readonly<Record<string, string>>

export interface Refusal {
  user: string
  request: string
  reason: string
  resource: string
  count: number
}

/** Repeats `attempt` until it succeeds. A JVM may miss the time limits of its client when it runs new code. */
export async function insist(attempt: () => Promise<unknown>): Promise<void> {
  await until('a successful attempt', WAIT_LIMIT_MS, () => attempt().then(() => true))
}

export function keysOf(user: string): Keys {
  return { accessKey: user, secretKey: `password-of-${user}` }
}

export class Operator {
  readonly raw: RawClient

  private constructor(raw: RawClient) {
    this.raw = raw
  }

  static async connect(address: string): Promise<Operator> {
    const raw = await RawClient.connect(address)
    raw.keys = ADMIN
    return new Operator(raw)
  }

  /** Sends a request that must succeed. `body` travels as JSON. */
  async must(code: number, fields: Fields, body?: object): Promise<Frame> {
    const bytes = Buffer.from(body === undefined ? '' : JSON.stringify(body))
    const answer = await this.raw.request(code, fields, bytes)
    equal(answer.code, 0, `request ${code}: ${answer.remark}`)
    return answer
  }

  /** Creates a normal user who has exactly these rights. */
  async createUser(username: string, grants: Grants = {}): Promise<Keys> {
    const keys = keysOf(username)
    const user = { username, password: keys.secretKey, userType: 'Normal' }
    await this.must(RequestCode.AUTH_CREATE_USER, { username }, user)
    if (Object.keys(grants).length > 0) await this.grant(username, grants)
    return keys
  }

  async grant(username: string, grants: Grants): Promise<void> {
    const entries = Object.entries(grants).map(
      ([resource, actions]): Entry => ({
        resource,
        actions: actions.split(','),
        decision: 'Allow',
      }),
    )
    await this.addEntries(username, 'Custom', entries)
  }

  async addEntries(
    username: string,
    policyType: 'Custom' | 'Default',
    entries: readonly Entry[],
  ): Promise<void> {
    const subject = `User:${username}`
    const acl = { subject, policies: [{ policyType, entries }] }
    await this.must(RequestCode.AUTH_CREATE_ACL, { subject }, acl)
  }

  /** Creates a group. `settings` has fields of a SubscriptionGroupConfig. */
  async createGroup(groupName: string, settings: object = {}): Promise<void> {
    const config = { groupName, consumeEnable: true, retryQueueNums: 1, ...settings }
    await this.must(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, config)
  }

  /** Waits until the first queue of a topic holds that many messages. */
  async awaitStored(topic: string, count: number): Promise<void> {
    const isStored = async (): Promise<boolean> => (await this.raw.maxOffset(topic, 0)) === count
    await until(`${count} messages in ${topic}`, WAIT_LIMIT_MS, isStored, POLLING)
  }

  /** Returns the requests that a server of Apogee has refused. */
  async refusals(): Promise<Refusal[]> {
    const { body } = await this.must(ApogeeRequestCode.GET_ACCESS_STATUS, {})
    return (JSON.parse(body.toString()) as { refusals: Refusal[] }).refusals
  }

  close(): void {
    this.raw.close()
  }
}

import { clientTraits, type Frame, PullSysFlag, ResponseCode } from '@apogee/protocol'
import type { Caller, Connection } from '@apogee/remoting'
import type { PullSubscriptions } from '../clients/pull-subscriptions.ts'
import type { ReturningConsumers } from '../clients/returning-consumers.ts'
import type { PullChecks } from './pull-checks.ts'
import type { PullWriter } from './pull-writer.ts'

/** Further pulls are refused at once. The connection cannot bound them, because it must read the client's answer. */
const HELD_MAX = 100_000

export interface PullRegistrationDeps {
  returning: ReturningConsumers
  subscriptions: PullSubscriptions
}

/** Has ReturningConsumers register the senders of pulls that are ahead of their heartbeats. */
export class PullRegistration {
  private readonly deps: PullRegistrationDeps
  private readonly checks: PullChecks
  private readonly writer: PullWriter
  private held = 0

  constructor(deps: PullRegistrationDeps, checks: PullChecks, writer: PullWriter) {
    this.deps = deps
    this.checks = checks
    this.writer = writer
  }

  /** Called for a pull that has passed its checks. Allocates nothing for a member. */
  accepted({ language, version }: Frame, connection: Connection, caller: Caller): void {
    const { returning } = this.deps
    const { fields, group } = this.checks
    // Other pulls that bring their subscription can come from tools and proxies, which never become members.
    const flags = fields.sysFlag & (PullSysFlag.SUBSCRIPTION | PullSysFlag.LITE_PULL)
    if (flags === PullSysFlag.SUBSCRIPTION) return
    if (!returning.shouldAsk(connection, clientTraits(language, version), group.groupName)) return
    void returning.register({ connection, caller, language, version }, group.groupName)
  }

  /**
   * Takes over a pull whose subscription is not known, and returns whether it did. Once the client has told it, the
   * response makes the client repeat the pull at once. `onAnswered` gets the response code.
   */
  hold(
    { language, opaque, serializeType, version }: Frame,
    connection: Connection,
    caller: Caller,
    onAnswered: (code: number) => void,
  ): boolean {
    const { returning, subscriptions } = this.deps
    const { code, fields, group, remark, topic } = this.checks
    const asked = returning.register({ connection, caller, language, version }, group.groupName)
    if (asked === null || this.held >= HELD_MAX) return false
    this.held++
    const { queueOffset, subVersion } = fields
    void asked.then(() => {
      this.held--
      const isKnown = subscriptions.fromHeartbeat(group, topic.topicName, subVersion) !== null
      const refusal = isKnown ? RETRY : { code, remark, forbiddenType: -1 }
      if (connection.open)
        this.writer.writeRefusal({ opaque, serializeType }, connection, refusal, queueOffset)
      onAnswered(refusal.code)
    })
    return true
  }
}

const RETRY = {
  code: ResponseCode.PULL_RETRY_IMMEDIATELY,
  remark: 'the subscription is now registered',
  forbiddenType: -1,
}

import type { Clock } from '@apogee/env'
import {
  type Frame,
  NotificationRequestHeader,
  NotificationResponseHeader,
  RequestCode,
} from '@apogee/protocol'
import {
  type Answer,
  type Caller,
  type Connection,
  type FrameHandler,
  succeedWith,
  UNCHECKED_CALLER,
} from '@apogee/remoting'
import { AT_MASTER } from '../../config/at-master.ts'
import { TO_CONSUME } from '../../rights/request-needs.ts'
import type { LiteSubscriptions } from '../lite/lite-subscriptions.ts'
import { headerOf, refusalToRead } from '../pop-checks.ts'
import type { PopWaiter } from './pop-polling.ts'
import type { PopSource } from './pop-source.ts'

/** NOTIFICATION (200054): asks whether there is a message for a group, and waits until there is one. */
class PopNotification implements PopWaiter {
  readonly group: string
  readonly topic: string
  readonly queueId: number
  readonly connection: Connection
  readonly caller: Caller
  readonly isOrdered: boolean
  readonly attemptId: string | null
  readonly expression: string
  readonly liteSections: PopWaiter['liteSections']
  readonly isNotification = true
  private readonly source: PopSource
  private readonly reply: (answer: Answer, hasWaited: boolean) => void

  constructor(
    source: PopSource,
    { attemptId, consumerGroup, exp, order, queueId, topic }: NotificationRequestHeader,
    connection: Connection,
    caller: Caller,
    reply: PopNotification['reply'],
    liteSections: PopWaiter['liteSections'],
  ) {
    this.source = source
    this.group = consumerGroup
    this.topic = topic
    this.queueId = queueId < 0 ? -1 : queueId
    this.connection = connection
    this.caller = caller
    this.isOrdered = order || liteSections !== null
    this.liteSections = liteSections
    this.attemptId = attemptId
    this.expression = exp ?? ''
    this.reply = reply
  }

  /** Answers at once, or after at most `waitMs`. */
  run(waitMs: number): void {
    const { polling } = this.source.deps
    if (this.hasMessages()) return this.answer(true, false, false)
    if (waitMs <= 0 || polling.stopped) return this.answer(false, false, false)
    if (!polling.park(this, waitMs)) this.answer(false, true, false)
  }

  hasMessages(): boolean {
    return this.source.hasMessages(this)
  }

  resume(): void {
    this.answer(true, false, true)
  }

  expire(): void {
    this.answer(false, false, true)
  }

  private answer(hasMsg: boolean, pollingFull: boolean, hasWaited: boolean): void {
    const access = this.source.rules.checkAccess(this)
    if (access.kind === 'refuse') return this.reply(access.answer, hasWaited)
    this.reply(succeedWith(NotificationResponseHeader, { hasMsg, pollingFull }), hasWaited)
  }
}

/** Refuses a filter that the following POP request could not use. Older clients send none. */
function refusalOfFilter(source: PopSource, header: NotificationRequestHeader): Answer | null {
  const { consumerGroup, exp, expType, topic } = header
  if (exp === null) return null
  const { subscriptions } = source.deps
  const subscription = subscriptions.fromRequest(consumerGroup, topic, exp, expType, 0)
  return subscription === null ? { code: subscriptions.code, remark: subscriptions.remark } : null
}

/** Java: NotificationProcessor. `whenReady` calls back when messages can be received, or with a refusal. */
export function notificationHandler(
  source: () => PopSource,
  lite: () => LiteSubscriptions,
  whenReady: (done: (refusal: Answer | null) => void) => void,
  clock: Clock,
): FrameHandler {
  return {
    code: RequestCode.NOTIFICATION,
    lane: 'pull',
    access: TO_CONSUME,
    masterOnly: AT_MASTER.pop,
    mainPortOnly: true,
    handleFrame: (frame: Frame, connection: Connection, caller = UNCHECKED_CALLER) => {
      if (frame.isOneway) return
      const { opaque, serializeType } = frame
      const startedMs = clock.monotonicMs()
      const reply = (answer: Answer, hasWaited: boolean): void => {
        connection.answer(opaque, serializeType, answer)
        source().done(RequestCode.NOTIFICATION, answer.code, startedMs, hasWaited)
      }
      const decoded = headerOf(NotificationRequestHeader, frame)
      if ('refusal' in decoded) return reply(decoded.refusal, false)
      const header = decoded.value
      whenReady((notReady) => {
        const refusal =
          notReady ?? refusalToRead(source().deps, header) ?? refusalOfFilter(source(), header)
        if (refusal !== null) return reply(refusal, false)
        const waitMs = startedMs + header.pollTime - clock.monotonicMs()
        const { clientId, consumerGroup: group, isLiteConsumer, topic } = header
        const client = { clientId: clientId ?? '', group, topic }
        const sections = isLiteConsumer ? () => lite().sections(client, 0) : null
        new PopNotification(source(), header, connection, caller, reply, sections).run(waitMs)
      })
    },
  }
}

// A long poll is not sent to a second broker. It would wait there for its whole time again, so that its client gives up
// first and messages go to nobody. A pull would also commit an offset that may have become outdated while it waited.
import { isMalformed } from '@apogee/base'
import {
  type ExtFields,
  encodeHeader,
  NotificationResponseHeader,
  PopMessageResponseHeader,
  PullMessageResponseHeader,
  PullSysFlag,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import { type Answer, succeedWith } from '@apogee/remoting'
import { refusal } from './refusals.ts'
import { readFrame } from './request-targets.ts'

const NOTHING_POPPED: Answer = {
  code: ResponseCode.POLLING_TIMEOUT,
  fields: encodeHeader(PopMessageResponseHeader, {
    popTime: 0,
    invisibleTime: 0,
    reviveQid: 0,
    restNum: 0,
  }),
}
const MAY_HAVE_MESSAGES = succeedWith(NotificationResponseHeader, {
  hasMsg: true,
  pollingFull: false,
})
const REPEAT_ATTEMPT = refusal(
  'broker_unavailable',
  'the connection to the broker was closed: repeat the request',
)

/** Returns the response that makes a client poll again at once. Null for a request that the broker would not hold. */
export function pollAgain(bytes: Buffer): Answer | null {
  const frame = readFrame(bytes)
  if (frame === null) return null
  const fields = frame.fields()
  if (isMalformed(fields)) return null
  const { code } = frame
  if (code !== RequestCode.POP_MESSAGE && code !== RequestCode.NOTIFICATION)
    return pullAgain(fields)
  if (!(Number(fields.get('pollTime')) > 0)) return null
  if (code === RequestCode.NOTIFICATION) return MAY_HAVE_MESSAGES
  // Only after an error does an ordered consumer repeat its attempt id, and get the messages of a lost response.
  return fields.get('attemptId') ? REPEAT_ATTEMPT : NOTHING_POPPED
}

function pullAgain(fields: ExtFields): Answer | null {
  const offset = Number(fields.get('queueOffset'))
  const isSuspended = (Number(fields.get('sysFlag')) & PullSysFlag.SUSPEND) !== 0
  if (!isSuspended || !Number.isSafeInteger(offset)) return null
  const header = {
    suggestWhichBrokerId: 0,
    nextBeginOffset: offset,
    minOffset: 0,
    maxOffset: offset,
  }
  return {
    code: ResponseCode.PULL_RETRY_IMMEDIATELY,
    fields: encodeHeader(PullMessageResponseHeader, header),
  }
}

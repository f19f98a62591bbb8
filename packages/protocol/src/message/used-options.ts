// A delivered message keeps the delay and the transaction mark that its producer set, because applications read them. If
// one of them sends the message again, the broker must tell these from new ones, which can have the same values. So the
// delivery writes a used option in another spelling, which the clients' getters accept and their setters never write.
//
//                                     new     used
//   DELAY                             3       +3
//   TIMER_DELAY_SEC, TIMER_DELAY_MS   10      +10, and TIMER_OUT_MS has the sign too
//   TRAN_MSG                          true    TRUE
//
// Apache's brokers and earlier versions do not mark what they deliver.
import { MessageConst } from './message-const.ts'

export const USED_TRANSACTION_MARK = 'TRUE'
export const USED_SIGN = '+'

export function asUsed(delay: string): string {
  return isUsed(delay) ? delay : `${USED_SIGN}${delay}`
}

export function isUsed(delay: string): boolean {
  return delay.startsWith(USED_SIGN)
}

/** Whether a message has already waited for this timer delay. After an unmarked delivery, that is the likely case. */
export function isUsedTimer(delay: string, outMs: string | null): boolean {
  return outMs !== null && (isUsed(delay) || !isUsed(outMs))
}

/** Returns the value of a property without its mark. Filters compare this text. */
export function unmarked(name: string, value: string): string {
  switch (name) {
    case MessageConst.TRANSACTION_PREPARED:
      return value === USED_TRANSACTION_MARK ? 'true' : value
    case MessageConst.DELAY_TIME_LEVEL:
    case MessageConst.TIMER_DELAY_SEC:
    case MessageConst.TIMER_DELAY_MS:
    case MessageConst.TIMER_OUT_MS:
      return isUsed(value) ? value.slice(USED_SIGN.length) : value
    default:
      return value
  }
}

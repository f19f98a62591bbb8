import { PropertySpans, type RecordView, SystemTopic, scanProperties } from '@apogee/protocol'
import { tagsCodeOf } from '../dispatch/tags-code.ts'
import { timerCodeOf } from '../dispatch/timer-code.ts'

/** Apache's consume queue extension stores addresses below the smallest tag hash. */
const TAGS_CODE_MIN = -(2 ** 31)
const SECOND_MS = 1000

/** Judges the last field of queue entries, which Apache's broker and any configuration may have written. */
export class EntryCodes {
  private readonly spans = new PropertySpans()
  private readonly hasExtension: boolean

  constructor(hasExtension: boolean) {
    this.hasExtension = hasExtension
  }

  matches(code: number, topic: string, buffer: Buffer, view: RecordView): boolean {
    const { spans } = this
    if (this.hasExtension && code < TAGS_CODE_MIN) return true
    scanProperties(buffer, view.propertiesStart, view.propertiesEnd, spans)
    if (code === tagsCodeOf(buffer, spans)) return true
    if (topic === SystemTopic.TIMER) return code === timerCodeOf(buffer, spans)
    // messageDelayLevel may have changed since. Every level is a whole number of seconds, and no flipped bit keeps it one.
    const delayMs = code - view.storeTimestamp
    const isDelay = delayMs >= 0 && Number.isSafeInteger(code) && delayMs % SECOND_MS === 0
    return topic === SystemTopic.SCHEDULE && isDelay
  }
}

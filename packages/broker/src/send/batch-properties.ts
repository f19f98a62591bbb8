import {
  BatchEntryView,
  clientTraits,
  type Frame,
  inspectBatchEntry,
  MessageConst,
  PROPERTIES_MAX_SIZE,
  PropertySlot,
  parseProperties,
  propertiesRemovedBy,
  type SendFields,
} from '@apogee/protocol'
import { OPTION_NAMES } from './send-options.ts'
import type { StoredProperties } from './stored-properties.ts'

/** These describe the request or a delivery, not the messages. */
const NOT_INHERITED: ReadonlySet<string> = new Set([
  MessageConst.UNIQ_KEY,
  ...propertiesRemovedBy('send', 'resend'),
  ...OPTION_NAMES,
])

/** The properties that were set on the current batch as a whole. Each message inherits those that it does not have. */
export class BatchProperties {
  /** The most bytes that a message inherits. */
  size = 0
  private shared = new Map<string, string>()
  private readonly entry = new BatchEntryView()

  /** Reads a batch that `checkBatch` has accepted. Returns false if a message has no room for the properties. */
  read(fields: SendFields, frame: Frame, scanner: StoredProperties): boolean {
    const { buffer, propertiesEnd, propertiesStart } = fields
    const shared = parseProperties(buffer.toString('utf8', propertiesStart, propertiesEnd))
    const batchId = shared.get(MessageConst.UNIQ_KEY)
    for (const name of shared.keys()) if (NOT_INHERITED.has(name)) shared.delete(name)
    if (clientTraits(frame.language, frame.version).repeatsFirstProperties) shared.clear()
    this.shared = shared
    this.size = 0
    const { entry } = this
    let longest = 0
    let isTagMissing = false
    for (let at = frame.bodyStart; at < frame.end && shared.size > 0; at += entry.totalSize) {
      inspectBatchEntry(frame.buffer, at, frame.end, entry)
      scanner.scan(frame.buffer, entry.propertiesStart, entry.propertiesEnd)
      if (at === frame.bodyStart && this.repeatsFirst(frame, scanner, batchId)) shared.clear()
      // Java's autoBatch lists the keys of all messages.
      if (scanner.spans.has(PropertySlot.KEYS)) shared.delete(MessageConst.KEYS)
      isTagMissing ||= !scanner.spans.has(PropertySlot.TAGS)
      longest = Math.max(longest, entry.propertiesEnd - entry.propertiesStart)
    }
    if (!isTagMissing) shared.delete(MessageConst.TAGS)
    for (const [name, value] of shared) this.size += Buffer.byteLength(name + value) + 2
    return longest + this.size + scanner.addedSizeMax <= PROPERTIES_MAX_SIZE
  }

  /** Apache's proxy and the Erlang client put the first message's properties in the header. */
  private repeatsFirst({ buffer }: Frame, scanner: StoredProperties, batchId?: string): boolean {
    if (batchId !== undefined) return scanner.textOf(PropertySlot.UNIQ_KEY) === batchId
    const { propertiesEnd, propertiesStart } = this.entry
    const first = parseProperties(buffer.toString('utf8', propertiesStart, propertiesEnd))
    for (const [name, value] of this.shared) if (first.get(name) !== value) return false
    return true
  }

  /** Completes the properties of one message. */
  addTo(properties: StoredProperties): void {
    if (this.size === 0) return
    const own = parseProperties(properties.bytes.toString('utf8', 0, properties.end))
    for (const [name, value] of this.shared) if (!own.has(name)) properties.add(name, value)
  }
}

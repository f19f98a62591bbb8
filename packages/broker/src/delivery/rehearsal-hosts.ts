import { isMalformed } from '@apogee/base'
import {
  findProperty,
  inspectRecord,
  MessageConst,
  overwriteHost,
  PropertySpan,
  parseOffsetMsgId,
  RECORD_OK,
  RecordView,
} from '@apogee/protocol'

/** The properties of retries and dead letters that can hold an offset message ID. */
const ID_PROPERTIES = [MessageConst.ORIGIN_MESSAGE_ID, MessageConst.DLQ_ORIGIN_MESSAGE_ID].map(
  (name) => Buffer.from(name),
)
const OFFSET_SIZE = 8

const view = new RecordView()
const span = new PropertySpan()

/**
 * Replaces production's address in the records that a rehearsal copy serves. Clients send failed messages back to a
 * record's store host, and look up an offset message ID at the address in it. The log itself is not changed, because the
 * copy has a new port after each start.
 */
export class RehearsalHosts {
  private readonly own: Uint8Array

  /** `own` is AdvertisedAddress.storeHostBytes, which follows changes of the address. */
  constructor(own: Uint8Array) {
    this.own = own
  }

  /** Overwrites the addresses in place, so `records` must be a copy. */
  replace(records: Buffer, end: number = records.length): void {
    for (let at = 0; at < end; at += view.totalSize) {
      if (inspectRecord(records, at, end, view) !== RECORD_OK) return
      this.writeHost(records, view.storeHostStart, view.storeHostLength)
      for (const name of ID_PROPERTIES) {
        if (findProperty(records, view.propertiesStart, view.propertiesEnd, name, span))
          this.replaceId(records)
      }
    }
  }

  private replaceId(records: Buffer): void {
    const id = records.toString('latin1', span.start, span.end)
    // Some clients put a unique key here.
    if (isMalformed(parseOffsetMsgId(id))) return
    const host = Buffer.alloc(id.length / 2 - OFFSET_SIZE)
    this.writeHost(host, 0, host.length)
    records.write(host.toString('hex').toUpperCase(), span.start, 'latin1')
  }

  private writeHost(into: Buffer, at: number, length: number): void {
    // Nothing listens on port 0, so clients fall back to their route.
    if (!overwriteHost(into, at, length, this.own)) into.fill(0, at, at + length)
  }
}

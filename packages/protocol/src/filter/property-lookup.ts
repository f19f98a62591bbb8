import { insertBounded } from '@apogee/base'
import { findProperty, PropertySpan } from '../message/property-bytes.ts'
import type { PropertyLookup } from './sql/evaluate.ts'

/** Number of property names whose bytes are cached. */
const MAX_CACHED_NAMES = 256

/** Finds properties in the bytes of a stored record. One object is reused: call `reset` for each record. */
export class PropertyBytesLookup implements PropertyLookup {
  private readonly span = new PropertySpan()
  private readonly names = new Map<string, Uint8Array>()
  private buffer: Uint8Array = new Uint8Array(0)
  private start = 0
  private end = 0

  reset(buffer: Uint8Array, start: number, end: number): void {
    this.buffer = buffer
    this.start = start
    this.end = end
  }

  get(name: string): string | null {
    const { buffer, span } = this
    if (!findProperty(buffer, this.start, this.end, this.bytesOf(name), span)) return null
    const length = span.end - span.start
    return Buffer.from(buffer.buffer, buffer.byteOffset + span.start, length).toString('utf8')
  }

  private bytesOf(name: string): Uint8Array {
    const known = this.names.get(name)
    if (known !== undefined) return known
    const bytes = new Uint8Array(Buffer.from(name, 'utf8'))
    return insertBounded(this.names, name, bytes, MAX_CACHED_NAMES)
  }
}

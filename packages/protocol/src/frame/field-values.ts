import { Malformed } from '@apogee/base'
import { parseAsciiBoolean, parseAsciiInt, parseAsciiLong } from '../text/ascii.ts'
import { FieldKeys } from '../text/field-keys.ts'
import type { Frame } from './frame.ts'

/**
 * Gives the decoders of hot requests access to the fields of a frame by slot, reading values directly from the bytes of
 * the frame. The methods remember the first problem instead of returning it, so a decoder can read all its fields without
 * checks in between and ask `problem` once.
 */
export class FieldValues {
  private readonly keys: FieldKeys
  private readonly names: readonly string[]
  /** Maps a slot to the index of the field in the frame; −1 when the field is absent. */
  private readonly indexes: Int16Array
  private missing = -1
  private invalid = -1
  /** Range of the value that the last call of `text` or `optionalText` has found. */
  textStart = -1
  textEnd = -1

  /** `names[slot]` is the name of a field, which errors show. `slots`: see FieldKeys, for fields with further names. */
  constructor(
    names: readonly string[],
    slots: Readonly<Record<string, number>> = Object.fromEntries(
      names.map((name, slot) => [name, slot]),
    ),
  ) {
    this.keys = new FieldKeys(slots)
    this.names = names
    this.indexes = new Int16Array(names.length)
  }

  locate(frame: Frame): void {
    for (let slot = 0; slot < this.indexes.length; slot++) this.indexes[slot] = -1
    this.missing = -1
    this.invalid = -1
    const spans = frame.fieldSpans
    for (let i = 0; i < frame.fieldCount; i++) {
      const slot = this.keys.slotOf(frame.buffer, spans[i * 4]!, spans[i * 4 + 1]!)
      if (slot >= 0) this.indexes[slot] = i
    }
  }

  /** Returns the first problem since `locate`, or null. */
  problem(): Malformed | null {
    if (this.missing >= 0) return new Malformed('HEADER_FIELD_MISSING', this.names[this.missing]!)
    if (this.invalid >= 0) return new Malformed('HEADER_FIELD_INVALID', this.names[this.invalid]!)
    return null
  }

  /**
   * Finds the value of a slot and removes its JSON escapes. Stores its range in `textStart` and `textEnd`, both −1 when
   * the field is absent.
   */
  optionalText(frame: Frame, slot: number): boolean {
    const index = this.indexes[slot]!
    this.textStart = -1
    this.textEnd = -1
    if (index < 0) return false
    if (frame.fieldEscaped[index] !== 0 && !frame.unescapeField(index)) {
      if (this.invalid < 0) this.invalid = slot
      return false
    }
    this.textStart = frame.fieldSpans[index * 4 + 2]!
    this.textEnd = frame.fieldSpans[index * 4 + 3]!
    return true
  }

  text(frame: Frame, slot: number): void {
    if (!this.optionalText(frame, slot) && this.missing < 0) this.missing = slot
  }

  int(frame: Frame, slot: number): number {
    this.text(frame, slot)
    return this.textStart < 0 ? 0 : this.checkedInt(frame, slot)
  }

  /** An empty value counts as absent. */
  optionalInt(frame: Frame, slot: number, absent: number): number {
    this.optionalText(frame, slot)
    return this.textEnd > this.textStart ? this.checkedInt(frame, slot) : absent
  }

  long(frame: Frame, slot: number): number {
    this.text(frame, slot)
    if (this.textStart < 0) return 0
    return this.checked(slot, parseAsciiLong(frame.buffer, this.textStart, this.textEnd))
  }

  /** An absent or empty value is 0. */
  optionalLong(frame: Frame, slot: number): number {
    this.optionalText(frame, slot)
    if (this.textEnd === this.textStart) return 0
    return this.checked(slot, parseAsciiLong(frame.buffer, this.textStart, this.textEnd))
  }

  optionalBoolean(frame: Frame, slot: number, absent: boolean): boolean {
    if (!this.optionalText(frame, slot)) return absent
    return parseAsciiBoolean(frame.buffer, this.textStart, this.textEnd)
  }

  private checkedInt(frame: Frame, slot: number): number {
    return this.checked(slot, parseAsciiInt(frame.buffer, this.textStart, this.textEnd))
  }

  private checked(slot: number, value: number): number {
    if (!Number.isNaN(value)) return value
    if (this.invalid < 0) this.invalid = slot
    return 0
  }
}

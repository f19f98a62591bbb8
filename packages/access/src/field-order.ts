import { FIELDS_MAX, type FieldKeys, type Frame } from '@apogee/protocol'

/** The names of a frame are remembered when they have at most this many bytes, with one more for each. */
const NAMES_SIZE_MAX = 255

/** The order of a frame's fields by name. A client repeats its names in each request, so the last order is kept. */
export class FieldOrder {
  /** The indexes of the fields in the order of their names. Fields with one name keep their order. */
  readonly sorted: Uint8Array = new Uint8Array(FIELDS_MAX)
  /** The slot in `keys` of each field; −1 for another name. */
  readonly slots: Int8Array = new Int8Array(FIELDS_MAX)
  private readonly keys: FieldKeys
  /** The size and the bytes of each name of the last frame. */
  private readonly names = new Uint8Array(NAMES_SIZE_MAX)
  /** The number of these names; −1 when they are not remembered. */
  private count = -1

  constructor(keys: FieldKeys) {
    this.keys = keys
  }

  read(frame: Frame): void {
    if (this.isSame(frame)) return
    const { buffer, fieldCount, fieldSpans } = frame
    const { names, sorted } = this
    let at = 0
    for (let i = 0; i < fieldCount; i++) {
      const start = fieldSpans[i * 4]!
      const end = fieldSpans[i * 4 + 1]!
      const place = placeOf(frame, i, sorted)
      for (let k = i; k > place; k--) sorted[k] = sorted[k - 1]!
      sorted[place] = i
      this.slots[i] = this.keys.slotOf(buffer, start, end)
      if (at + end - start < NAMES_SIZE_MAX) {
        names[at] = end - start
        for (let k = start; k < end; k++) names[at + 1 + k - start] = buffer[k]!
      }
      at += 1 + end - start
    }
    this.count = at <= NAMES_SIZE_MAX ? fieldCount : -1
  }

  private isSame({ buffer, fieldCount, fieldSpans }: Frame): boolean {
    if (fieldCount !== this.count) return false
    const { names } = this
    let at = 0
    for (let i = 0; i < fieldCount; i++) {
      const start = fieldSpans[i * 4]!
      const end = fieldSpans[i * 4 + 1]!
      if (names[at++] !== end - start) return false
      for (let k = start; k < end; k++) if (names[at++] !== buffer[k]) return false
    }
    return true
  }
}

/** Finds the place of field `i` among the fields before it, which are sorted. */
function placeOf(frame: Frame, i: number, sorted: Uint8Array): number {
  let low = 0
  let high = i
  while (low < high) {
    const middle = (low + high) >> 1
    if (isBefore(frame, i, sorted[middle]!)) high = middle
    else low = middle + 1
  }
  return low
}

function isBefore({ buffer, fieldSpans }: Frame, a: number, b: number): boolean {
  let atA = fieldSpans[a * 4]!
  let atB = fieldSpans[b * 4]!
  const endA = fieldSpans[a * 4 + 1]!
  const endB = fieldSpans[b * 4 + 1]!
  for (; atA < endA && atB < endB; atA++, atB++) {
    if (buffer[atA] !== buffer[atB]) return buffer[atA]! < buffer[atB]!
  }
  return atB < endB
}

import { lazyMap, type Steps } from '@apogee/base'
import type { GroupTopicOffsets, LoadedOffsets } from '../offset/consumer-offset-manager.ts'
import { writeRows } from './table-text.ts'

// Fast paths for consumerOffset.json, which a busy broker saves every few seconds. The general codec takes several times
// the time and memory. These write and read only this exact text:
//
//     {
//     	"dataVersion":{ … },
//     	"offsetTable":{
//     		"topic@group":{
//     			0:17,
//     			1:4
//     		}
//     	}
//     }

const TABLE = '\n\t"offsetTable":{'
/** A JavaScript number may not hold more digits exactly. */
const DIGITS_MAX = 15

/** Writes the file. `empty` is its text without offsets. */
export function writeOffsetLines(
  empty: string,
  entries: Iterable<GroupTopicOffsets>,
  emit: (piece: string) => void,
): Steps {
  const head = empty.slice(0, empty.indexOf(TABLE) + TABLE.length)
  const tailOf = (isEmpty: boolean): string => (isEmpty ? '}\n}' : '\n\t}\n}')
  return writeRows(head, lazyMap(entries, cachedLinesOf), tailOf, emit)
}

/** Most rows of a large table do not change between two saves. */
function cachedLinesOf(entry: GroupTopicOffsets): string {
  entry.offsets.savedText ??= linesOf(entry)
  return entry.offsets.savedText
}

function linesOf({ group, offsets, topic }: GroupTopicOffsets): string {
  let lines = ''
  for (const [queueId, offset] of offsets.entries()) {
    lines += `${lines === '' ? '' : ','}\n\t\t\t${queueId}:${offset}`
  }
  const key = JSON.stringify(`${topic}@${group}`)
  // Unlike concatenation, a join gives a flat string, which takes less memory.
  return ['\n\t\t', key, ':{', lines, lines === '' ? '}' : '\n\t\t}'].join('')
}

/**
 * Returns the offsets of a text in this form, and the rest of the text as JSON. Returns null when the text has any other
 * form and must be parsed as JSON.
 */
export function offsetLines(
  text: string,
): { entries: Iterable<LoadedOffsets>; rest: string } | null {
  const at = text.indexOf(TABLE)
  if (at === -1 || !text.endsWith('\n\t}\n}')) return null
  const lines = new OffsetLines(text, at + TABLE.length)
  // Read the whole text before anything is loaded from it, because it may be damaged at its end.
  for (const _ of lines.read());
  if (!lines.isComplete) return null
  return { entries: lines.read(), rest: `${text.slice(0, at).replace(/,$/, '')}\n}` }
}

const COMMA = 44
const ZERO = 48
const COLON = 58

class OffsetLines {
  isComplete = false
  private readonly text: string
  private readonly start: number
  private at = 0

  constructor(text: string, start: number) {
    this.text = text
    this.start = start
  }

  /** Yields the offsets of each group on each topic. Ends early at a line of another form; `isComplete` is then false. */
  *read(): Generator<LoadedOffsets> {
    const { text } = this
    this.at = this.start
    this.isComplete = false
    while (text.startsWith('\n\t\t"', this.at)) {
      const end = text.indexOf('":{', this.at)
      const key = end === -1 ? null : keyOf(text.slice(this.at + 3, end + 1))
      if (key === null) return
      this.at = end + 3
      const offsets = this.queues()
      if (offsets === null) return
      const sign = key.indexOf('@')
      if (sign > 0 && sign < key.length - 1) {
        yield { topic: key.slice(0, sign), group: key.slice(sign + 1), offsets }
      }
      if (text.charCodeAt(this.at) !== COMMA) break
      this.at++
    }
    this.isComplete = this.at === text.length - '\n\t}\n}'.length
  }

  private queues(): [number, number][] | null {
    const { text } = this
    const offsets: [number, number][] = []
    while (text.startsWith('\n\t\t\t', this.at)) {
      this.at += 4
      const queueId = this.number()
      if (queueId === -1 || text.charCodeAt(this.at++) !== COLON) return null
      const offset = this.number()
      if (offset === -1) return null
      offsets.push([queueId, offset])
      if (text.charCodeAt(this.at) !== COMMA) break
      this.at++
    }
    const end = offsets.length === 0 ? '}' : '\n\t\t}'
    if (!text.startsWith(end, this.at)) return null
    this.at += end.length
    return offsets
  }

  /** Reads a number. Returns −1 when there is none, or when it has too many digits. */
  private number(): number {
    const { text } = this
    const from = this.at
    let value = 0
    for (;;) {
      const digit = text.charCodeAt(this.at) - ZERO
      if (!(digit >= 0 && digit <= 9)) break
      value = value * 10 + digit
      this.at++
    }
    const length = this.at - from
    return length === 0 || length > DIGITS_MAX ? -1 : value
  }
}

function keyOf(quoted: string): string | null {
  if (!quoted.includes('\\')) return quoted.slice(1, -1)
  try {
    return JSON.parse(quoted) as string
  } catch {
    return null
  }
}

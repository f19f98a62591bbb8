import { Malformed } from '@apogee/base'
import { FieldNames } from '../body/field-names.ts'
import { parseFastjson } from '../body/json-reader.ts'
import { JsonMap, type JsonValue } from '../body/json-value.ts'
import { languageCode } from '../code/language-code.ts'
import type { ExtFields } from '../header/table.ts'
import { encodeFrame } from './encode.ts'
import { FIELDS_MAX, type Frame } from './frame.ts'
import { readJsonHeader } from './json-header.ts'

const NAMES = new FieldNames([
  'code',
  'flag',
  'opaque',
  'version',
  'language',
  'remark',
  'extFields',
])

/**
 * Reads a JSON header that `readJsonHeader` did not accept. Parses it completely, encodes it again in the usual form, and
 * opens the frame on that copy. This is slow, but only peers that write unusual JSON need it. Field names with quotes,
 * backslashes or control characters are refused; RocketMQ has no such names.
 */
export function readUnusualHeader(frame: Frame): Malformed | null {
  const parsed = parseFastjson(frame.buffer.subarray(frame.headerStart, frame.headerEnd))
  if (parsed instanceof Malformed) return parsed
  if (!(parsed instanceof JsonMap)) return new Malformed('HEADER_JSON_INVALID', 'not an object')
  const header = NAMES.resolve(parsed.fields)
  const problem = openWith(frame, header)
  // Releases up to 0.8.0 ignored other spellings, whatever their values were.
  return problem === null || header === parsed.fields ? problem : openWith(frame, parsed.fields)
}

function openWith(frame: Frame, header: ReadonlyMap<string, JsonValue>): Malformed | null {
  const code = intOf(header.get('code'))
  const flag = intOf(header.get('flag'))
  const opaque = intOf(header.get('opaque'))
  const version = intOf(header.get('version'))
  const language = languageOf(header.get('language'))
  const remark = textOf(header.get('remark'))
  const numbers = [code, flag, opaque, version, language]
  if (numbers.some(Number.isNaN) || remark === undefined) {
    return new Malformed('HEADER_JSON_INVALID', 'a standard header field has the wrong type')
  }
  const fields = fieldsOf(header.get('extFields'))
  if (fields instanceof Malformed) return fields
  const whole = encodeFrame({
    code,
    flag,
    opaque,
    version,
    language,
    serializeType: 0,
    remark,
    fields,
    body: frame.body(),
  })
  const bodyStart = whole.length - frame.bodySize
  frame.open(whole, 0, whole.length, bodyStart, 0)
  if (!readJsonHeader(frame)) return new Malformed('HEADER_JSON_INVALID', `code ${code}`)
  return null
}

function fieldsOf(value: JsonValue | undefined): ExtFields | null | Malformed {
  if (value === undefined || value === null) return null
  if (!(value instanceof JsonMap)) return new Malformed('HEADER_JSON_INVALID', 'extFields')
  if (value.fields.size > FIELDS_MAX) {
    return new Malformed('HEADER_FIELDS_TOO_MANY', `${value.fields.size}`)
  }
  const fields: ExtFields = new Map()
  for (const [key, member] of value.fields) {
    const text = textOf(member)
    if (text === undefined) return new Malformed('HEADER_JSON_INVALID', `field ${key.slice(0, 40)}`)
    if (text !== null) fields.set(key, text)
  }
  return fields
}

/** Returns the value of an integer, also of one in quotes; 0 when it is missing or empty, and NaN for anything else. */
function intOf(value: JsonValue | undefined): number {
  if (value === undefined || value === null || value === '') return 0
  if (typeof value === 'string' && !/^-?[0-9]{1,11}$/.test(value)) return Number.NaN
  if (typeof value !== 'number' && typeof value !== 'string') return Number.NaN
  const number = Number(value)
  return number === (number | 0) ? number : Number.NaN
}

function languageOf(value: JsonValue | undefined): number {
  return typeof value === 'string' ? languageCode(value) : intOf(value) & 0xff
}

/** Returns the text of a string, number or boolean; null for null or a missing value, and undefined for nested values. */
function textOf(value: JsonValue | undefined): string | null | undefined {
  if (value === undefined || value === null) return null
  return typeof value === 'object' ? undefined : String(value)
}

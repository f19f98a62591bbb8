import type { ConfigKey } from './config-key.ts'
import { limitsOf } from './parse-value.ts'
import { formKind } from './text-forms.ts'

/** The description of a key for people. The reference page and `apogee config explain` both show this. */
interface KeyDescription {
  readonly key: string
  readonly meaning: string
  /** The default, such as `5000`; null when it is an empty text. */
  readonly standard: string | null
  readonly unit: string | null
  /** Apache's default, if it differs. */
  readonly apache: string | null
  /** Why the default differs, or what users of Apache's servers have to know of the key. */
  readonly why: string | null
  /** The values that are accepted: `0 to 65535`, `true, false`, `host:port`. */
  readonly values: string
  readonly changesAtRuntime: boolean
}

export function describeKey(row: ConfigKey): KeyDescription {
  return {
    key: row.key,
    meaning: row.help,
    standard: row.default === '' ? null : String(row.default),
    unit: row.unit ?? null,
    apache: row.apache === undefined ? null : String(row.apache),
    why: row.why ?? null,
    values: valuesOf(row),
    changesAtRuntime: row.reloadable === true || row.overridable === true,
  }
}

function valuesOf(row: ConfigKey): string {
  if (row.choices !== undefined) return row.choices.join(', ')
  if (row.type === 'bool') return 'true, false'
  if (row.type === 'string') return row.form === undefined ? 'any text' : formKind(row.form)
  const { max, min } = limitsOf(row)
  return max === Number.MAX_SAFE_INTEGER ? `${min} or more` : `${min} to ${max}`
}

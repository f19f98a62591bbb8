import { ApogeeError, nearestWord } from '@apogee/base'
import { brokerConfigTable } from '@apogee/broker'
import { namesrvConfigTable } from '@apogee/namesrv'
import { type ConfigKey, type ConfigTable, describeKey } from '@apogee/remoting'

/** A key of broker.conf or namesrv.conf. */
export interface ExplainedKey {
  readonly file: 'broker.conf' | 'namesrv.conf'
  readonly row: ConfigKey
}

const TABLES: readonly (readonly [ExplainedKey['file'], ConfigTable])[] = [
  ['broker.conf', brokerConfigTable],
  ['namesrv.conf', namesrvConfigTable],
]

/**
 * Finds keys by a word: the key with exactly this name, in any case, else all keys whose names contain the word. Throws
 * CONFIG_UNKNOWN_KEY, with the key that was probably meant.
 */
export function findKeys(word: string): ExplainedKey[] {
  const wanted = word.trim().toLowerCase()
  const all = TABLES.flatMap(([file, table]) => table.keys.map((row) => ({ file, row })))
  const exact = all.filter(({ row }) => row.key.toLowerCase() === wanted)
  if (exact.length > 0) return exact
  const partial = all.filter(({ row }) => wanted !== '' && row.key.toLowerCase().includes(wanted))
  if (partial.length > 0) return partial
  const names = all.map(({ row }) => row.key)
  const meant = nearestWord(word, names)
  const hint = meant === null ? '' : `: did you mean ${meant}?`
  throw new ApogeeError('CONFIG_UNKNOWN_KEY', `no setting matches ${word}${hint}`)
}

/** Describes a key for people, in lines of at most `columns`. */
export function explainText({ file, row }: ExplainedKey, columns: number): string {
  const { apache, changesAtRuntime, meaning, standard, unit, values, why } = describeKey(row)
  const lines = [meaning]
  if (row.effect === 'used') {
    const measured = unit === null ? '' : ` ${unit}`
    const usual = `Default: ${standard === null ? 'empty' : `${standard}${measured}`}`
    lines.push(apache === null ? usual : `${usual}; Apache's: ${apache}${measured}`)
    if (why !== null) lines.push(why)
    lines.push(`Values: ${values}`)
    lines.push(changesAtRuntime ? 'It can be changed while the server runs.' : RESTART)
  } else if (row.refusedUnless === undefined)
    lines.push('The setting is accepted and has no effect.')
  const text = lines.map((line) => wrapped(line, columns)).join('')
  return `${row.key} (${file})\n${text}`
}

const RESTART = 'A change needs a restart.'
const INDENT = '  '

function wrapped(text: string, columns: number): string {
  let result = ''
  let line = INDENT.trimEnd()
  for (const word of text.split(' ')) {
    if (line.length + word.length + 1 > columns && line.trim() !== '') {
      result += `${line}\n`
      line = INDENT.trimEnd()
    }
    line += line === '' ? `${INDENT}${word}` : ` ${word}`
  }
  return `${result}${line}\n`
}

/** Describes a key for programs, as in docs/cli/config.schema.json. */
export function explainJson({ file, row }: ExplainedKey): object {
  const { choices, effect, key, max, min, type, unit } = row
  const isUsed = effect === 'used'
  return {
    key,
    file,
    meaning: row.help,
    hasEffect: isUsed,
    type,
    default: row.default,
    ...(unit === undefined ? {} : { unit }),
    ...(row.apache === undefined ? {} : { apacheDefault: row.apache }),
    ...(row.why === undefined ? {} : { why: row.why }),
    ...(choices === undefined ? {} : { choices }),
    ...(min === undefined || !isUsed ? {} : { min }),
    ...(max === undefined || !isUsed ? {} : { max }),
    changesAtRuntime: describeKey(row).changesAtRuntime,
  }
}

// Finds values that are valid as they are, but that contain quotes or a comment which the author did not mean as a part.
import { existsSync } from 'node:fs'
import { relative } from 'node:path'
import { type ConfigTable, SECRET_SHOWN } from '@apogee/remoting'
import type { PlacedProblem } from './placed-problem.ts'
import type { Sourced } from './sources.ts'

const QUOTED = /^["'`“‘].*["'`”’]$/s
const QUOTES = 'quotes are treated as part of the value: remove them'
const COMMENT = 'a comment is treated as part of the value: remove it'
/** In a resolved path, `//` has become `/`. */
const OTHER_COMMENT = /\s(?:;|\/\/?\s|--\s)/
const PATH_MISTAKES: readonly (readonly [RegExp, string])[] = [
  [/^["'`“‘]|["'`”’]$/, QUOTES],
  [/^(?:~|\$[\w{(])/, '~ and variables are not expanded: write the full path'],
  [/^=|[;,]$/, 'a stray =, ; or comma is treated as part of the path: remove it'],
  [/\p{Cc}/u, 'a backslash has produced a control character: write / or \\\\'],
]

/** Checks the values in effect, whichever source they have. Keys that have an error in `known` are left out. */
export function misreadProblems(
  { entries, origins }: Sourced,
  table: ConfigTable,
  known: readonly Pick<PlacedProblem, 'key' | 'severity'>[],
): PlacedProblem[] {
  return [...entries].flatMap(([key, text]) => {
    const row = table.get(key)
    if (row?.effect !== 'used' || row.type !== 'string') return []
    if (known.some((one) => one.key === key && one.severity === 'error')) return []
    const origin = origins.get(key) ?? null
    const isPath = row.form === 'path' || row.form === 'folder'
    const value = isPath ? asWritten(text.trim()) : text.trim()
    const mistake =
      row.secret === true ? secretMistake(value) : mistakeIn(value, isPath, origin?.kind === 'file')
    if (mistake === null) return []
    const shown = row.secret === true ? SECRET_SHOWN : value
    const problem = { code: 'CONFIG_VALUE_MISREAD', key, value: shown, origin } as const
    if (!key.startsWith('storePath')) return { ...problem, severity: 'warning', message: mistake }
    if (!hasData(key, text.trim())) return { ...problem, severity: 'error', message: mistake }
    // Earlier versions accepted such a path, and the broker must still find what it has stored there.
    const message = `${mistake}; the data is in ${text.trim()}, so stop the broker and move it first`
    return { ...problem, severity: 'warning', message }
  })
}

function mistakeIn(value: string, isPath: boolean, isFromFile: boolean): string | null {
  if (QUOTED.test(value)) return QUOTES
  // The reader of files has its own rules for #, which include an escape.
  if (OTHER_COMMENT.test(value) || (!isFromFile && /\s#\s/.test(value))) return COMMENT
  const found = isPath ? PATH_MISTAKES.find(([pattern]) => pattern.test(value)) : undefined
  return found === undefined ? null : found[1]
}

/** A secret may contain anything, so only quotes around it count. The second pattern finds them in a JSON field. */
function secretMistake(value: string): string | null {
  return QUOTED.test(value) || /:"(\\"|')[^"]*\1"/.test(value) ? QUOTES : null
}

/** Undoes the resolution of a relative path against the working directory. */
function asWritten(path: string): string {
  const rest = relative('.', path)
  return path.startsWith('/') && !rest.startsWith('..') && rest !== '' ? rest : path
}

function hasData(key: string, path: string): boolean {
  if (key !== 'storePathRootDir') return existsSync(path)
  return ['config', 'commitlog', 'raft'].some((folder) => existsSync(`${path}/${folder}`))
}

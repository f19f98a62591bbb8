// Compares the new files with those in the output directory, and with those that the previous run generated.
import { createHash } from 'node:crypto'
import type { Texts } from './cluster-files.ts'

export interface Change {
  readonly file: string
  /** An edited file is `kept` if the text generated for it has not changed. Otherwise, it must be `replaced`. */
  readonly change: 'added' | 'changed' | 'kept' | 'replaced'
  /** The names of the settings that differ. Their values may be secrets. */
  readonly settings: readonly string[]
}

export function checksumOf(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}

/** Returns the files that differ. `checksums` are those of the previous run. */
export function changesOf(
  files: Texts,
  present: Texts,
  checksums: Readonly<Record<string, string>>,
): Change[] {
  return [...files].flatMap(([file, text]): Change[] => {
    const current = present.get(file)
    if (current === text) return []
    if (current === undefined) return [{ file, change: 'added', settings: [] }]
    const settings = /\.(?:conf|json)$/.test(file) ? differingSettings(current, text) : []
    if (checksumOf(current) === checksums[file]) return [{ file, change: 'changed', settings }]
    const isKept = checksumOf(text) === checksums[file]
    return [{ file, change: isKept ? 'kept' : 'replaced', settings }]
  })
}

function differingSettings(before: string, after: string): string[] {
  const linesOf = (text: string): Set<string> =>
    new Set(text.split('\n').map((line) => line.replace(/,$/, '')))
  const [old, fresh] = [linesOf(before), linesOf(after)]
  const lines = [...old, ...fresh].filter((line) => old.has(line) !== fresh.has(line))
  const names = lines.flatMap((line) => /^\s*"?([a-z][\w.]*)(?:":|\s*=)/i.exec(line)?.[1] ?? [])
  return [...new Set(names)]
}

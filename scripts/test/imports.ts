// Finds the source files that a test uses, so that a run can select tests by what they call or by what has changed.
import { existsSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'

/** A relative file name in a string: an import, or the program of a worker or child process. */
const RELATIVE_FILE = /'(\.{1,2}\/[\w./-]+\.ts)'/g

interface Source {
  readonly text: string
  /** The existing files that the text names. */
  readonly named: readonly string[]
}

const sources = new Map<string, Source>()

/** Returns the files, and those that they reach through relative names. Imports of other packages are not followed. */
export function filesUsedBy(files: readonly string[]): Set<string> {
  const used = new Set(files)
  for (const user of used) {
    for (const path of sourceOf(user).named) used.add(path)
  }
  return used
}

/** Returns the test files that contain the pattern, or use a file that does. */
export function testsUsing(files: readonly string[], pattern: RegExp): string[] {
  const matching = [...filesUsedBy(files)].filter((file) => contains(file, pattern))
  return files.filter((file) => {
    const used = filesUsedBy([file])
    return matching.some((one) => used.has(one))
  })
}

export function contains(file: string, pattern: RegExp): boolean {
  return pattern.test(sourceOf(file).text)
}

function sourceOf(file: string): Source {
  const source = sources.get(file) ?? readSource(file)
  sources.set(file, source)
  return source
}

function readSource(file: string): Source {
  const text = readFileSync(file, 'utf8')
  const folder = posix.dirname(file)
  const paths = [...text.matchAll(RELATIVE_FILE)].map(([, name]) => posix.join(folder, name!))
  return { text, named: paths.filter((path) => existsSync(path)) }
}

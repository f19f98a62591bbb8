// Starting Node and loading the product takes longer than most test files, and V8 optimizes the broker's code anew in
// each process. So unit test files share a few processes.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** A further process is worth its start for this many files. */
const GROUP_FILES = 32
/** The tests of these packages use real timers, so they do not share a process with simulations. */
const REAL_TIME = /^packages\/(?:apogee|env)\//
/** These count the resources of their process, or keep it busy for long. */
const ALONE: ReadonlySet<string> = new Set([
  'packages/ha/src/master-slave/simulator/hostile.test.ts',
  'packages/store/src/consume-queue/many-queues.test.ts',
])

/** Returns the files of each process. */
export function groupFiles(files: readonly string[], cores: number): string[][] {
  return [...Map.groupBy(files, placeOf).values()].flatMap((members) => {
    const count = Math.min(cores, Math.ceil(members.length / GROUP_FILES))
    return Array.from({ length: count }, (_, number) => {
      return members.filter((_file, index) => index % count === number)
    })
  })
}

/** Writes one module for each group, and returns their paths. Their names make the runner start large groups first. */
export function writeModules(
  groups: readonly (readonly string[])[],
  folder: string,
  timesFile: string,
): string[] {
  const runner = JSON.stringify(new URL('./run-files.ts', import.meta.url).href)
  const largestFirst = groups.toSorted((a, b) => b.length - a.length)
  return largestFirst.map((files, index) => {
    const path = join(folder, `${String(index).padStart(3, '0')}.mjs`)
    const call = `runFiles(${JSON.stringify(files)}, ${JSON.stringify(timesFile)})`
    writeFileSync(path, `import { runFiles } from ${runner}\n${call}\n`)
    return path
  })
}

function placeOf(file: string): string {
  if (ALONE.has(file)) return file
  return file.split('/', REAL_TIME.test(file) ? 2 : 1).join('/')
}

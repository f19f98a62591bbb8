import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

/** Each is a script that accepts --check. `openapi` is first, because it writes a source file. */
export const GENERATORS: readonly string[] = [
  'openapi',
  'compatibility',
  'comparison',
  'configuration',
  'logs',
  'metrics',
  'reference',
]

/** Runs the generators in `folder` that `args` names, or all, and returns the exit code. Continues after a failure. */
export function generate(
  folder: string,
  args: readonly string[],
  report: (problem: string) => void,
): number {
  const flags = args.filter((arg) => arg === '--check')
  const names = args.filter((arg) => arg !== '--check')
  const unknown = names.find((name) => !GENERATORS.includes(name))
  if (unknown !== undefined) {
    report(`${unknown} must be --check or one of: ${GENERATORS.join(', ')}`)
    return 2
  }
  let exitCode = 0
  for (const name of names.length > 0 ? names : GENERATORS) {
    const script = join(folder, `${name}.ts`)
    const { status } = spawnSync(process.execPath, [script, ...flags], { stdio: 'inherit' })
    if (status === 0) continue
    report(`the generator ${name} failed`)
    exitCode = 1
  }
  return exitCode
}

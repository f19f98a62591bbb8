import { spawnSync } from 'node:child_process'

/** Runs a step that the tests depend on, and exits if it fails. */
export function mustRun(
  [program, ...args]: readonly string[],
  env: NodeJS.ProcessEnv = process.env,
): void {
  const { status } = spawnSync(program!, args, { stdio: 'inherit', env })
  if (status !== 0) process.exit(status ?? 1)
}

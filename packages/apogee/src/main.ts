import { processIo } from './cli/io.ts'
import { Session } from './cli/session.ts'
import { runProgram } from './commands/program.ts'

/**
 * Runs the `apogee` program with the arguments in `process.argv`. Exit codes: 0 ok, 1 failure, 2 usage, 3 configuration, 4
 * a server could not be reached in time, 5 only a part was done, 130 and 143 a signal ended it before it was done.
 */
export async function main(argv: readonly string[]): Promise<void> {
  if (process.platform === 'win32') (await import('@apogee/env/node')).guardStandardStreams()
  const session = new Session(processIo(), (code) => process.exit(code))
  const code = await runProgram(argv.slice(2), session)
  if (code === null) return
  // After a success the process ends by itself, since commands close what they have opened. A command that failed may
  // have left a half-started server, which would keep the process alive.
  if (code !== 0 && session.exitCode === null) process.exit(code)
  process.exitCode = code
}

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { childrenCpuMs } from '../test/times.ts'
import { environmentOf, type Section } from './sections.ts'

export interface Result {
  readonly name: string
  readonly seconds: number
  readonly cpuSeconds: number
  /** Null when the section passed. */
  readonly failure: string | null
  readonly output: string
}

const LOG_FOLDER = 'node_modules/.cache/ci'
/** The exit code of `timeout` at its limit. */
const TIMED_OUT = 124

const running = new Set<ChildProcess>()
/** The CPU time of this process's children grows by that of a section when the section exits. */
let countedCpuMs = 0

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.once(signal, () => process.exit(130))
}
// `timeout` passes the signal on to its whole process group.
process.on('exit', () => {
  for (const child of running) child.kill()
})

/**
 * Runs a section once. Its output goes to a file, because a leftover process would keep a pipe open. The output is
 * printed while the section runs if `isLive`, and otherwise at its end.
 */
export async function runSection(section: Section, isLive: boolean): Promise<Result> {
  const { limitMinutes, name } = section
  mkdirSync(LOG_FOLDER, { recursive: true })
  const logFile = join(LOG_FOLDER, `${name}.log`)
  console.log(`==> ${name} started; its log is ${logFile}`)
  const startMs = performance.now()
  countedCpuMs = childrenCpuMs()
  const priority = section.isBackground ? ['nice', '-n', '15'] : []
  const args = ['--kill-after=20', `${limitMinutes}m`, ...priority, ...section.command]
  const log = openSync(logFile, 'w')
  const child = spawn('timeout', args, { env: environmentOf(section), stdio: ['ignore', log, log] })
  closeSync(log)
  running.add(child)

  let printedBytes = 0
  const printNewOutput = (): void => {
    const bytes = readFileSync(logFile)
    process.stdout.write(bytes.subarray(printedBytes))
    printedBytes = bytes.length
  }
  const timer = isLive ? setInterval(printNewOutput, 500) : undefined
  const [code, signal] = (await once(child, 'exit')) as [number | null, string | null]
  const cpuSeconds = Math.round((childrenCpuMs() - countedCpuMs) / 1000)
  countedCpuMs = childrenCpuMs()
  running.delete(child)
  clearInterval(timer)
  printNewOutput()

  const seconds = Math.round((performance.now() - startMs) / 1000)
  let failure = code === 0 ? null : `failed (${code ?? signal})`
  if (code === TIMED_OUT) failure = `failed (not finished in ${limitMinutes} minutes)`
  console.log(`==> ${name} ${failure ?? 'passed'} after ${seconds} s (${cpuSeconds} s of CPU time)`)
  return { name, seconds, cpuSeconds, failure, output: readFileSync(logFile, 'utf8') }
}

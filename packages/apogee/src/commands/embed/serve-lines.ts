// Serves the requests of `apogee embed` on the standard streams, one at a time and in order.
import { ApogeeError, silentLogger, type UserLogger } from '@apogee/base'
import { ExitCode } from '../../cli/exit-codes.ts'
import type { CliIo, Output } from '../../cli/io.ts'
import { ControlledCluster } from './controlled-cluster.ts'
import { invalidRequest, parseRequest } from './requests.ts'

export const LINE_BYTES_MAX: number = 1024 * 1024
const PARENT_POLL_MS = 500
/** During a request, a space is written after this many polls to detect a closed output. */
const PROBE_POLLS = 2
/** Log lines are dropped while this many are queued because the parent does not read stderr. */
const UNREAD_LOG_LINES_MAX = 1000
const NEWLINE = 0x0a

/** Resolves to the exit code after the input has ended, the parent has exited, or `signal` was aborted. */
export async function serveLines(io: CliIo, signal: AbortSignal): Promise<number> {
  const cluster = new ControlledCluster(warningsTo(io.err))
  const ended = Promise.withResolvers<void>()
  const parent = process.ppid
  // The input stays open if the parent has passed it on to another child, and it is not read during a request.
  let busyPolls: number | null = null
  const watch = setInterval(() => {
    if (!isParent(parent)) ended.resolve()
    // A launcher such as npx outlives the test. Only a write shows that nobody reads the output any more.
    if (busyPolls !== null && ++busyPolls % PROBE_POLLS === 0) io.out.write(' ').catch(ended.reject)
  }, PARENT_POLL_MS)
  for (const one of [signal, io.out.closed]) one.addEventListener('abort', () => ended.resolve())
  let isServing = !signal.aborted
  const serve = async (): Promise<void> => {
    for await (const line of linesOf(io.input.stream)) {
      busyPolls = 0
      const response = isServing && (await respond(cluster, line))
      busyPolls = null
      if (!isServing) return
      await io.out.write(`${JSON.stringify(response)}\n`)
    }
  }
  try {
    await Promise.race([serve(), ended.promise])
  } finally {
    isServing = false
    clearInterval(watch)
    io.input.stream.destroy()
    await cluster.close()
  }
  return ExitCode.OK
}

async function respond(cluster: ControlledCluster, line: string | null): Promise<object> {
  try {
    if (line === null) throw invalidRequest(`the line is longer than ${LINE_BYTES_MAX} bytes`)
    return { ok: true, ...(await cluster.execute(parseRequest(line))) }
  } catch (error) {
    const code = error instanceof ApogeeError ? error.code : 'EMBED_FAILED'
    return { ok: false, error: { code, message: (error as Error).message } }
  }
}

/** Yields null in place of a line that is too long, and does not buffer that line. */
async function* linesOf(input: AsyncIterable<Buffer>): AsyncGenerator<string | null> {
  let parts: Buffer[] = []
  let bytes = 0
  const add = (part: Buffer): void => {
    bytes += part.length
    if (bytes <= LINE_BYTES_MAX) parts.push(part)
  }
  const take = (): string | null => {
    const line = bytes > LINE_BYTES_MAX ? null : Buffer.concat(parts).toString()
    parts = []
    bytes = 0
    return line
  }
  for await (let chunk of input) {
    for (let end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE)) {
      add(chunk.subarray(0, end))
      yield take()
      chunk = chunk.subarray(end + 1)
    }
    add(chunk)
  }
  if (bytes > 0) yield take()
}

/** An orphan gets a new parent, except on Windows, where it keeps the dead parent's process ID. */
function isParent(pid: number): boolean {
  if (process.platform !== 'win32') return process.ppid === pid
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH'
  }
}

function warningsTo(output: Output): UserLogger {
  let unread = 0
  const write =
    (level: string) =>
    (fields: object, message = '') => {
      if (unread >= UNREAD_LOG_LINES_MAX) return
      unread++
      const details = JSON.stringify(fields, (_name, value: unknown) =>
        value instanceof Error || typeof value === 'bigint' ? String(value) : value,
      )
      void Promise.allSettled([output.write(`${level} ${message} ${details}\n`)]).then(
        () => unread--,
      )
    }
  return { ...silentLogger, warn: write('WARN'), error: write('ERROR') }
}

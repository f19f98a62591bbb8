// The parts of the process that a command uses: its streams, its environment, its signals and the time. Tests replace
// them.
import type { Readable, Writable } from 'node:stream'
import { isatty } from 'node:tty'
import { type InspectColor, styleText } from 'node:util'

export interface Output {
  readonly isTerminal: boolean
  /** Returns the width of the terminal, or 80 when the output is not a terminal. */
  columns(): number
  /** Writes, and waits while the reader is slow. Does nothing once the reader has gone away. */
  write(text: string | Uint8Array): Promise<void>
  /** Returns the text in a style when this output shows colors, else unchanged. */
  style(format: InspectColor | readonly InspectColor[], text: string): string
  /** Aborted when the reader has gone away, as with `| head`. */
  readonly closed: AbortSignal
}

interface Input {
  readonly isTerminal: boolean
  /** The bytes of the input. */
  readonly stream: Readable
}

export interface CliIo {
  readonly out: Output
  readonly err: Output
  readonly input: Input
  readonly environment: Readonly<Record<string, string | undefined>>
  /** The arguments of the program. Commands in hints repeat those that choose the cluster. */
  readonly words?: readonly string[]
  /** Milliseconds since 1970. */
  now(): number
  /** Listens for SIGINT and SIGTERM until the returned function is called. */
  onSignal(listener: (signal: 'SIGINT' | 'SIGTERM') => void): () => void
}

const DEFAULT_COLUMNS = 80

/** Whether to use colors. FORCE_COLOR wins over NO_COLOR, and both win over the kind of the output, as in Node itself. */
export function usesColor(environment: CliIo['environment'], isTerminal: boolean): boolean {
  const forced = environment['FORCE_COLOR']
  if (forced !== undefined) return forced !== '0' && forced !== 'false'
  if ((environment['NO_COLOR'] ?? '') !== '') return false
  return isTerminal && environment['TERM'] !== 'dumb'
}

/**
 * Makes an output that writes to a stream. When the reader goes away, the output closes without an error; any other
 * failure of the stream is thrown by the next `write`.
 */
export function streamOutput(
  stream: Writable & { isTTY?: boolean; columns?: number },
  environment: CliIo['environment'],
): Output {
  const isTerminal = stream.isTTY === true
  const hasColor = usesColor(environment, isTerminal)
  const gone = new AbortController()
  let failure: Error | null = null
  stream.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') failure = error
    gone.abort()
  })
  return {
    isTerminal,
    // A terminal whose size was never set reports 0 columns.
    columns: () => (stream.columns ? stream.columns : DEFAULT_COLUMNS),
    closed: gone.signal,
    style: (format, text) =>
      hasColor ? styleText(format as InspectColor, text, { validateStream: false }) : text,
    write: async (text) => {
      if (failure !== null) throw failure
      if (gone.signal.aborted || stream.write(text)) return
      await drained(stream, gone.signal)
    },
  }
}

function drained(stream: Writable, gone: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      stream.off('drain', done)
      gone.removeEventListener('abort', done)
      resolve()
    }
    stream.once('drain', done)
    gone.addEventListener('abort', done)
    if (gone.aborted) done()
  })
}

/** Returns the streams, the environment and the signals of this process. */
export function processIo(): CliIo {
  const environment = process.env
  return {
    out: streamOutput(process.stdout, environment),
    err: streamOutput(process.stderr, environment),
    input: {
      isTerminal: isatty(0),
      // Do not touch stdin before a command reads it: an open stdin keeps the process alive.
      get stream() {
        return process.stdin
      },
    },
    environment,
    words: process.argv.slice(2),
    now: () => Date.now(),
    onSignal: (listener) => {
      const interrupt = (): void => listener('SIGINT')
      const terminate = (): void => listener('SIGTERM')
      process.on('SIGINT', interrupt)
      process.on('SIGTERM', terminate)
      return () => {
        process.off('SIGINT', interrupt)
        process.off('SIGTERM', terminate)
      }
    },
  }
}

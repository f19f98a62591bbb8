import { fstatSync, writeSync } from 'node:fs'
import { hostname } from 'node:os'
import type { Logger } from '@apogee/base'
import { pino, stdTimeFunctions } from 'pino'
import { ExitCode } from '../cli/exit-codes.ts'
import { streamOutput } from '../cli/io.ts'
import { printableLine } from '../cli/output/printable.ts'
import { describeError } from '../cli/report-error.ts'
import { startProblem } from '../cli/start-problem.ts'
import { systemProblem } from '../cli/system-error.ts'
import { type LogRotation, ROTATION_VARIABLE, rotateOutput } from './log-rotation.ts'
import { type LogLine, textOf } from './log-text.ts'

/** Characters that may wait for a log file. Further lines are dropped. */
const PENDING_LENGTH_MAX = 8 * 1024 * 1024

export type LogFormat = 'auto' | 'json' | 'pretty'

export interface LogOptions {
  level: string
  format: LogFormat
}

/**
 * The log output of the process: JSON lines on stdout, or lines of text on a terminal. docs/reference/logs.md shows
 * both.
 */
export class ProcessLog {
  /** Name under which the process writes its own lines. A broker sets it as soon as it has read its configuration. */
  node: string
  private readonly root: pino.Logger
  private readonly isText: boolean

  constructor({ format, level }: LogOptions, node: string) {
    this.node = node
    // A file may be on a stalled disk. pino writes the pending lines when the process exits.
    const sync = !fstatSync(1).isFile()
    const lines = pino.destination({ fd: 1, sync, maxLength: PENDING_LENGTH_MAX })
    // A closed pipe or a terminal that is gone must not stop a broker.
    lines.on('error', ignore)
    const out = streamOutput(process.stdout, process.env)
    this.isText = format === 'pretty' || (format === 'auto' && out.isTerminal)
    const text = { write: (json: string) => lines.write(textOf(JSON.parse(json) as LogLine, out)) }
    const settings = {
      level,
      base: { hostname: hostname() },
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (name: string) => ({ level: name }) },
    }
    this.root = pino(settings, this.isText ? text : lines)
    const rotation = process.env[ROTATION_VARIABLE]
    if (rotation === undefined || sync) return
    rotateOutput(JSON.parse(rotation) as LogRotation, lines, (err) =>
      this.of().warn(
        { event: 'log_rotation_failed', err },
        'The log file could not be rotated, and keeps growing; retrying in a minute',
      ),
    )
  }

  /** Returns a logger whose lines have `node` as their writer. */
  of(node: string = this.node): Logger {
    return this.root.child({ node })
  }

  /** Logs the error that ends a start, for collectors of JSON lines. People read it on stderr. */
  startFailed(error: unknown): void {
    if (this.isText) return
    const { isUnexpected, report } = describeError(error)
    const words = process.argv.slice(2)
    const { code, hint, message } = { ...report, ...startProblem(error, { words }) }
    const log = this.of()
    const fields = { event: 'start_failed', code, hint, err: isUnexpected ? error : undefined }
    log.error(fields, `The server could not start: ${message}`)
  }

  /**
   * Logs an error that nothing has caught. For an ordinary error of the system, such as too many open files, it also ends
   * the process with a line and a hint. For a bug it returns, and Node ends the process with the stack.
   */
  uncaught(error: unknown): void {
    const { code, hint, message } = describeError(error).report
    const fields = { event: 'process_failed', code, hint, err: error }
    this.of().error(fields, 'The process is exiting because of an unrecoverable error')
    if (systemProblem(error) === null) return
    writeSync(2, `apogee: ${printableLine(message)} [${code}]\n  hint: ${hint}\n`)
    process.exit(ExitCode.FAILURE)
  }
}

function ignore(): void {
  // The log itself has failed, so there is no place to report it.
}

import { createHash } from 'node:crypto'
import type { Logger } from '@apogee/base'

/** The history of a run, line by line. Two runs of the same plan give the same hash. */
export class Trace {
  /** Called with each line as it is added. */
  onLine: ((line: string) => void) | null = null
  /** Called with the fields of each event that a part of the cluster logs. */
  onLog: ((fields: object) => void) | null = null
  private readonly hash = createHash('sha256')
  private readonly nowMs: () => number

  constructor(nowMs: () => number) {
    this.nowMs = nowMs
  }

  add(who: string, what: string): void {
    const line = `${this.nowMs().toFixed(2).padStart(10)} ${who} ${what}`
    this.hash.update(line)
    this.onLine?.(line)
  }

  /** Returns a logger that adds the log of a part of the cluster to the history. */
  logger(who: string): Logger {
    const write =
      (level: string) =>
      (fields: object): void => {
        this.onLog?.(fields)
        this.add(who, `${level} ${JSON.stringify(fields, plain)}`)
      }
    return { debug() {}, info: write('info'), warn: write('warn'), error: write('error') }
  }

  digest(): string {
    return this.hash.copy().digest('hex').slice(0, 16)
  }
}

/**
 * A JSON replacer that removes what differs between two runs of the same plan: stacks, which contain file names, and the
 * process id in message ids.
 */
function plain(key: string, value: unknown): unknown {
  if (key === 'stack') return undefined
  if (key === 'messageId' && typeof value === 'string') return value.slice(0, 8) + value.slice(12)
  if (!(value instanceof Error)) return value
  const { code, message } = value as Error & { code?: string }
  return { code, message }
}

import { isMalformed, type Logger } from '@apogee/base'
import { type Env, within } from '@apogee/env'
import { ApogeeRequestCode, decodeBody, ServerEvent } from '@apogee/protocol'
import { CLUSTER_GET, type Handler, handler, success } from '@apogee/remoting'
import { AuditFile } from './audit-file.ts'
import { eventSummary } from './event-summary.ts'

const FILE_BYTES = 256 * 1024
const EVENTS_MAX = 1000
const MESSAGE_LENGTH_MAX = 500
const CLOSE_WAIT_MS = 2000
/** The log events that are also recorded. */
const RECORDED =
  /^(broker_(registered|unregistered|connection_lost|expired)|raft_(role|failed)|master_(admitted|replaced)|disk_(full|space_back)|store_failed)$/

/** The event list of a server, as lines of JSON. Refused sends have their own file, so that they evict nothing else. */
export class EventLog {
  /** The server must log through this logger, which records the events in RECORDED. */
  readonly log: Logger
  readonly handler: Handler = handler({
    code: ApogeeRequestCode.GET_EVENTS,
    lane: 'admin',
    access: CLUSTER_GET,
    header: {},
    handle: () => success(Buffer.from(JSON.stringify(this.files.flatMap(latest)))),
  })
  private readonly env: Env
  private server = ''
  private files: [] | [general: AuditFile, refusals: AuditFile] = []

  constructor({ env, log }: { env: Env; log: Logger }) {
    this.env = env
    const tap =
      (level: keyof Logger): Logger['info'] =>
      (fields, sentence) => {
        log[level](fields, sentence)
        if (level !== 'debug' && RECORDED.test(fields.event)) this.add(fields, sentence)
      }
    this.log = { debug: tap('debug'), info: tap('info'), warn: tap('warn'), error: tap('error') }
  }

  /**
   * Starts recording in `<base>.log` and `<base>-refused.log`. Summaries begin with the name `server`. Without `crashed`, a
   * missing stop event means a crash.
   */
  open(server: string, base: string, crashed?: boolean): void {
    this.server = server
    const failed = (err: unknown): void =>
      this.log.warn({ event: 'event_list_failed', err }, 'The event list could not be accessed')
    const file = (path: string): AuditFile => new AuditFile(path, this.env.disk, failed, FILE_BYTES)
    this.files = [file(`${base}.log`), file(`${base}-refused.log`)]
    try {
      const last = latest(this.files[0]).at(-1)
      const isUnclean = crashed ?? (last !== undefined && last.event !== 'server_stopped')
      const previousStop = isUnclean ? 'unclean' : last === undefined ? 'unknown' : 'clean'
      this.add({ event: 'server_started', previousStop }, 'The server started')
    } catch (error) {
      failed(error)
    }
  }

  add({ event, ...details }: Record<string, unknown>, sentence: string): void {
    const pairs = Object.entries(details).map(([name, value]) => `${name}=${String(value)}`)
    const message = [`${sentence}.`, ...pairs].join(' ').slice(0, MESSAGE_LENGTH_MAX)
    const summary = eventSummary(this.server, event, details)?.slice(0, MESSAGE_LENGTH_MAX)
    const line = JSON.stringify({ timeMs: this.env.clock.wallMs(), event, message, summary })
    this.files[event === 'sends_refused' ? 1 : 0]?.append(line)
  }

  async close(): Promise<void> {
    this.add({ event: 'server_stopped' }, 'The server stopped')
    for (const file of this.files.splice(0)) {
      const closed = new Promise<void>((done) => file.close(done))
      await within(this.env.clock, CLOSE_WAIT_MS, closed, undefined)
    }
  }
}

/** Returns the latest events, oldest first, skipping partially written lines. Throws a DiskError. */
function latest(file: AuditFile): ServerEvent[] {
  const lines = [...file.latest()].slice(0, EVENTS_MAX).reverse()
  const events = lines.map((line) => decodeBody(ServerEvent, Buffer.from(line)))
  return events.filter((event): event is ServerEvent => !isMalformed(event))
}

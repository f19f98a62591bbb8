import { type Admin, type Problem, type PullFilter, type QueueAt, splitLabel } from '@apogee/admin'
import type { Timer } from '@apogee/env'
import { CliError, CliErrorCode, usageError } from '../../../cli/cli-error.ts'
import { type ConnectionFlags, resolveConnection } from '../../../cli/context/connection.ts'
import { openAdmin } from '../../../cli/context/open-admin.ts'
import { ExitCode } from '../../../cli/exit-codes.ts'
import type { CliIo } from '../../../cli/io.ts'
import { longTimeout } from '../../../cli/long-timeout.ts'
import { withMeantName } from '../../../cli/meant-name.ts'
import { writeError } from '../../../cli/output/write-error.ts'
import { readPointInTime, readStartPoint, type StartPoint } from '../../../cli/time-expression.ts'
import type { MessageOutputFlags } from '../message-options.ts'
import type { ShownMessage } from '../message-view.ts'
import { MessageWriter } from '../message-writer.ts'
import { type BacklogQueue, mergedBacklog } from './backlog.ts'
import { LiveTail, type TailTrouble } from './live-tail.ts'
import { type DecodeFlags, openDecoder } from './open-decoder.ts'
import { RouteWatcher } from './route-watcher.ts'
import { StartedQueue } from './started-queue.ts'

export interface TailFlags extends ConnectionFlags, MessageOutputFlags, DecodeFlags {
  readonly from: string
  readonly key: string[]
  readonly tag?: string
  readonly sql?: string
  readonly broker?: string
  readonly queue?: number
  readonly max?: number
  readonly until?: string
  /** False with --no-follow. */
  readonly follow: boolean
  readonly timeout?: string
}

/** How long to wait after `--until` for messages that were stored before it but arrive later. */
const UNTIL_SLACK_MS = 500

/**
 * Runs `apogee tail`. Returns 0, also after SIGINT and when there were no messages; 5 when a broker could not be read
 * to the end.
 */
export async function tail(
  io: CliIo,
  topic: string,
  flags: TailFlags,
  signal: AbortSignal,
): Promise<number> {
  const start = readStartPoint('--from', flags.from, io.now())
  const untilMs =
    flags.until === undefined ? null : readPointInTime('--until', flags.until, io.now())
  const filter = filterOf(flags)
  const writer = new MessageWriter(io, flags, await openDecoder(flags))
  const admin = await openAdmin(flags, io.environment)
  const { namespace } = resolveConnection(flags, io.environment)
  const end = new AbortController()
  const quit = (): void => end.abort()
  signal.addEventListener('abort', quit)
  try {
    const named = namespace === null ? topic : `${namespace}%${topic}`
    const trouble = new Trouble(io, flags)
    const queues = await chosenQueues(admin, named, trouble)
    const beganMs = io.now()
    const sources = queues.map((queue) => new StartedQueue(admin, queue, start, filter))
    const shower = new Shower(writer, flags, untilMs, end)
    await shower.showAll(backlog(await openAll(sources, trouble), start, end.signal, trouble.tell))
    const isOver = !flags.follow || (untilMs !== null && untilMs <= io.now())
    if (!isOver && !end.signal.aborted) {
      const timer = untilMs === null ? null : endAt(untilMs - io.now(), end)
      const route = new RouteWatcher(async () => {
        const found = await admin.offsets.queues(named)
        trouble.skipped(found.problems)
        return found.filter((one) => isChosen(one, flags))
      })
      // A queue that appears later is read from the time at which this command started, or from its beginning with
      // `--from first`.
      const from: StartPoint = start.kind === 'first' ? start : { kind: 'time', timeMs: beganMs }
      const open = (queue: QueueAt): StartedQueue => new StartedQueue(admin, queue, from, filter)
      await follow(sources, { shower, end, trouble, route, open })
      timer?.cancel()
      return ExitCode.OK
    }
    return trouble.isAny && !signal.aborted ? ExitCode.PARTIAL : ExitCode.OK
  } catch (error) {
    if (!signal.aborted) throw error
  } finally {
    signal.removeEventListener('abort', quit)
    end.abort()
    writer.close()
    await admin.close()
  }
  return ExitCode.OK
}

function filterOf({ tag, sql }: TailFlags): PullFilter {
  if (sql !== undefined) return { type: 'SQL92', expression: sql }
  return { type: 'TAG', expression: tag ?? '*' }
}

type Choice = Pick<TailFlags, 'broker' | 'queue'>

function isChosen(
  one: Pick<QueueAt, 'brokerName' | 'queueId'>,
  { broker, queue }: Choice,
): boolean {
  // A member or slave such as broker-a/n2 has the queues of its brokerName.
  const names = broker === undefined ? null : [broker, splitLabel(broker)?.brokerName]
  if (names !== null && !names.includes(one.brokerName)) return false
  return queue === undefined || one.queueId === queue
}

async function chosenQueues(admin: Admin, topic: string, trouble: Trouble): Promise<QueueAt[]> {
  const all = await admin.offsets.queues(topic).catch(async (error: unknown) => {
    throw await withMeantName(error, admin, { topic })
  })
  trouble.skipped(all.problems)
  const chosen = all.filter((one) => isChosen(one, trouble.choice))
  if (chosen.length > 0) return chosen
  const hint = `\`apogee topic route ${topic}\` shows its queues`
  if (all.length > 0) {
    const { broker, queue } = trouble.choice
    const which = `${queue === undefined ? '' : ` ${queue}`}${broker === undefined ? '' : ` on broker ${broker}`}`
    throw usageError(`topic ${topic} has no readable queue${which}`, hint)
  }
  throw new CliError(CliErrorCode.READ_REFUSED, `topic ${topic} has no readable queue`, {
    hint,
  })
}

/** Opens the queues. Returns those that can be read at the moment, and rejects when there is none. */
async function openAll(
  sources: readonly StartedQueue[],
  trouble: Trouble,
): Promise<BacklogQueue[]> {
  const results = await Promise.allSettled(sources.map((source) => source.begin()))
  const opened = results.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))
  for (const [place, one] of results.entries()) {
    if (one.status === 'fulfilled') continue
    if (opened.length === 0) throw one.reason
    trouble.tell(sources[place]!.queue, one.reason)
  }
  return opened
}

/**
 * Yields the messages that are stored already. `--from -10` means the last ten of all queues together, not of each queue.
 */
async function* backlog(
  sources: readonly BacklogQueue[],
  start: StartPoint,
  signal: AbortSignal,
  trouble: TailTrouble,
): AsyncGenerator<ShownMessage> {
  const merged = mergedBacklog(sources, signal, trouble)
  if (start.kind === 'back') {
    const kept: ShownMessage[] = []
    for await (const message of merged) kept.push(message)
    yield* kept.slice(start.count === 0 ? kept.length : -start.count)
    return
  }
  for await (const message of merged) {
    // The search by time can find an offset slightly before that time.
    if (start.kind === 'time' && message.storeTimestamp < start.timeMs) continue
    yield message
  }
}

/** Dependencies of `follow`, which shows new messages after the stored ones. */
interface Following {
  readonly shower: Shower
  readonly end: AbortController
  readonly trouble: Trouble
  readonly route: RouteWatcher
  readonly open: (queue: QueueAt) => StartedQueue
}

function endAt(afterMs: number, end: AbortController): Timer {
  return longTimeout(() => end.abort(), afterMs + UNTIL_SLACK_MS)
}

async function follow(
  sources: readonly StartedQueue[],
  { end, open, route, shower, trouble }: Following,
): Promise<void> {
  const live = new LiveTail(end.signal, (queue, error) => {
    trouble.tell(queue, error)
    route.soon()
  })
  for (const source of sources) {
    route.know(source)
    live.add(source)
  }
  const watching = route.watch(end.signal, (queue) => {
    const source = open(queue)
    route.know(source)
    live.add(source)
  })
  await shower.showAll(live.messages())
  end.abort()
  await watching
}

/** Reports an error only once for each broker, because brokers are asked again and again. */
class Trouble {
  readonly choice: Choice
  private readonly io: CliIo
  private readonly told = new Set<string>()

  constructor(io: CliIo, choice: Choice) {
    this.choice = choice
    this.io = io
  }

  get isAny(): boolean {
    return this.told.size > 0
  }

  skipped(problems: readonly Problem[] = []): void {
    for (const { target, ...problem } of problems) {
      if (isChosen({ brokerName: target, queueId: this.choice.queue ?? 0 }, this.choice))
        this.tell({ address: target }, Object.assign(new Error(), problem))
    }
  }

  readonly tell = ({ address }: Pick<QueueAt, 'address'>, error: unknown): void => {
    if (this.told.has(address)) return
    this.told.add(address)
    void writeError(this.io, error, { isJson: false, isVerbose: false })
  }
}

/** Shows the messages that match the options, until there are `--max`. */
class Shower {
  private readonly writer: MessageWriter
  private readonly keys: ReadonlySet<string>
  private readonly untilMs: number | null
  private readonly end: AbortController
  private left: number

  constructor(
    writer: MessageWriter,
    flags: TailFlags,
    untilMs: number | null,
    end: AbortController,
  ) {
    this.writer = writer
    this.keys = new Set(flags.key)
    this.untilMs = untilMs
    this.end = end
    this.left = flags.max ?? Number.POSITIVE_INFINITY
  }

  async showAll(messages: AsyncIterable<ShownMessage>): Promise<void> {
    for await (const message of messages) {
      if (this.end.signal.aborted) return
      if (!this.fits(message)) continue
      await this.writer.write(message)
      this.left -= 1
      if (this.left <= 0) this.end.abort()
    }
  }

  private fits({ keys, storeTimestamp }: ShownMessage): boolean {
    if (this.untilMs !== null && storeTimestamp >= this.untilMs) return false
    return this.keys.size === 0 || keys.some((key) => this.keys.has(key))
  }
}

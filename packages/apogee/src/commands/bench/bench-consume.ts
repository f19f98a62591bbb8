import type { ConsumerOptions, ReceivedMessage } from '@apogee/client'
import { CliError, CliErrorCode, usageError } from '../../cli/cli-error.ts'
import { openClient } from '../../cli/context/open-client.ts'
import { ExitCode } from '../../cli/exit-codes.ts'
import type { CliIo } from '../../cli/io.ts'
import { readSpan, readStartPoint } from '../../cli/time-expression.ts'
import type { ConsumeBenchFlags } from './bench-flags.ts'
import { prepareCleaning } from './clean.ts'
import { DEFAULT_GROUP } from './default-names.ts'
import { Measurement } from './measurement.ts'
import { showProgress, tellResult } from './report.ts'

const IDLE_CHECK_MS = 100

/** Runs `apogee bench consume`. Returns 0. Rejects with CLI_TIMED_OUT when no message came. */
export async function benchConsume(
  io: CliIo,
  flags: ConsumeBenchFlags,
  signal: AbortSignal,
): Promise<number> {
  const run = new ConsumeRun(io, flags)
  const options = consumerOptions(flags, io.now())
  const made = { kind: 'group', name: flags.group, isOurs: flags.group === DEFAULT_GROUP } as const
  const clean = flags.clean ? await prepareCleaning(io, flags, made) : null
  const clients = await Promise.all(
    Array.from({ length: flags.consumers }, () => openClient(flags, io.environment)),
  )
  const hideProgress = showProgress(io, run.measured, '')
  try {
    const consumers = await Promise.all(clients.map((mq) => mq.consumer(options)))
    await Promise.all(consumers.map((consumer) => consumer.run((message) => run.take(message))))
    await run.ended(signal)
  } finally {
    hideProgress()
    await Promise.all(clients.map((mq) => mq.close()))
    await clean?.()
  }
  const { measured } = run
  if (measured.messages === 0 && !signal.aborted) {
    throw new CliError(CliErrorCode.TIMED_OUT, `no messages received from topic ${flags.topic}`, {
      hint: `\`apogee bench produce --topic ${flags.topic}\` sends some; --from first reads stored messages`,
    })
  }
  const { concurrency, consumers, from, group } = flags
  const settings = { group, from, consumers, concurrency }
  const what = {
    kind: 'consume',
    topic: flags.topic,
    settings,
    isInterrupted: signal.aborted,
    leftBehind: null,
  } as const
  await tellResult(io, flags.output, what, measured)
  return ExitCode.OK
}

function consumerOptions(flags: ConsumeBenchFlags, nowMs: number): ConsumerOptions {
  const start = readStartPoint('--from', flags.from, nowMs)
  if (start.kind === 'back' || start.kind === 'offset') {
    throw usageError('--from must be first, last or a time')
  }
  return {
    group: flags.group,
    subscriptions: { [flags.topic]: flags.tag ?? '*' },
    concurrency: flags.concurrency,
    from: start.kind === 'time' ? { timestamp: start.timeMs } : start.kind,
  }
}

class ConsumeRun {
  readonly measured = new Measurement()
  private readonly io: CliIo
  private readonly durationMs: number | null
  private readonly idleMs: number
  private readonly count: number
  private lastMs: number
  private finish: () => void = () => {}

  constructor(io: CliIo, flags: ConsumeBenchFlags) {
    this.io = io
    this.durationMs = flags.duration === undefined ? null : readSpan('--duration', flags.duration)
    this.idleMs = readSpan('--idle', flags.idle)
    this.count = flags.count ?? Number.POSITIVE_INFINITY
    this.lastMs = performance.now()
  }

  /** Records a message. The measured time begins with the first one. */
  take(message: ReceivedMessage): void {
    const { measured } = this
    if (measured.messages >= this.count) return
    const nowMs = performance.now()
    this.lastMs = nowMs
    measured.start(nowMs)
    measured.record(1, message.rawBody.length, this.io.now() - message.bornTimestamp, nowMs)
    if (measured.messages >= this.count) this.finish()
  }

  ended(signal: AbortSignal): Promise<void> {
    const startMs = performance.now()
    // Measure the idle time from here: no message can come before the consumers have joined the group.
    this.lastMs = startMs
    return new Promise((resolve) => {
      const finish = (): void => {
        clearInterval(timer)
        signal.removeEventListener('abort', finish)
        resolve()
      }
      const timer = setInterval(() => {
        const nowMs = performance.now()
        const isOver = this.durationMs !== null && nowMs - startMs >= this.durationMs
        if (isOver || nowMs - this.lastMs >= this.idleMs) finish()
      }, IDLE_CHECK_MS)
      this.finish = finish
      signal.addEventListener('abort', finish)
      if (signal.aborted || this.measured.messages >= this.count) finish()
    })
  }
}

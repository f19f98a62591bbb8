// Compares servers in short alternating turns. A shared machine's speed changes within seconds, which distorts the ratio
// of two long runs, but affects all turns of a round alike.
import { spawnSync } from 'node:child_process'
import { freeGiB } from '../measure/machine.ts'
import { primePageCache } from '../measure/page-cache.ts'
import { jvmCompilerSeconds } from '../measure/process-usage.ts'
import type { Samples } from '../report/result.ts'
import type { BenchOptions } from '../scenarios/scenario.ts'

/** A server and its load. */
export interface Contender {
  readonly name: string
  /** Called before each round. Returns the IDs of the measured processes. */
  prepare(): Promise<readonly number[]>
  turn(seconds: number): Promise<void>
  /** Returns the figures of all turns since the previous call. */
  report(): Promise<Record<string, number>>
  suspend(): void
  resume(): void
}

export interface Host {
  freeGiB(folder: string): number
  compilerSeconds(pid: number): number
  /** Writes all dirty pages to disk. */
  sync(): void
  /** `writtenGiB` is at least what the turn will write. */
  beforeTurn(writtenGiB: number): void
}

export type TurnOptions = Pick<
  BenchOptions,
  'folder' | 'rounds' | 'seconds' | 'turnSeconds' | 'turnWarmupSeconds' | 'jvmWarmupSeconds'
> & {
  /** Syncs before every turn, so that a server that waits for the disk never waits for the writeback of another. */
  syncsEveryTurn?: boolean
}

/** A JVM is warm when its compilers use less than this share of a core. */
export const WARM_COMPILER_CORES = 0.04
/** A turn may write this much faster than the warm-up did. */
const WRITE_RATE_MARGIN = 2

const FREE_GIB_MIN = 5

const REAL_HOST: Host = {
  freeGiB,
  compilerSeconds: jvmCompilerSeconds,
  sync: () => void spawnSync('sync'),
  beforeTurn: primePageCache,
}

function requireSpace(folder: string, host: Host): void {
  if (host.freeGiB(folder) < FREE_GIB_MIN)
    throw new Error(`${folder} has less than ${FREE_GIB_MIN} GiB free; use fewer or shorter rounds`)
}

/** Repeats the warm-up while a JVM is compiling, for at most `jvmWarmupSeconds`. */
async function warmUp(
  contender: Contender,
  { folder, turnWarmupSeconds: warmupSeconds, jvmWarmupSeconds, turnSeconds }: TurnOptions,
  host: Host,
): Promise<Record<string, number>> {
  const turns = Math.ceil(warmupSeconds / turnSeconds)
  const freeBefore = host.freeGiB(folder)
  for (let seconds = warmupSeconds; ; seconds += warmupSeconds) {
    requireSpace(folder, host)
    const pids = await contender.prepare()
    const before = pids.map((pid) => host.compilerSeconds(pid))
    for (let turn = 0; turn < turns; turn++) await contender.turn(warmupSeconds / turns)
    await contender.report()
    const used = pids.map((pid, index) => host.compilerSeconds(pid) - before[index]!)
    const compilerCores = Math.max(...used) / warmupSeconds
    if (compilerCores < WARM_COMPILER_CORES || seconds >= jvmWarmupSeconds)
      return { seconds, compilerCores, gibPerSecond: (freeBefore - host.freeGiB(folder)) / seconds }
  }
}

/** Warms up the contenders, and adds a sample for each of them and each round. Only one is resumed at a time. */
export async function compareInTurns(
  contenders: readonly Contender[],
  shape: string,
  options: TurnOptions,
  samples: Samples,
  host: Host = REAL_HOST,
): Promise<void> {
  const each = async (step: (one: Contender) => Promise<unknown>): Promise<void> => {
    for (const one of contenders) {
      one.resume()
      await step(one)
      one.suspend()
    }
  }
  const turns = Math.ceil(options.seconds / options.turnSeconds)
  const seconds = options.seconds / turns
  for (const one of contenders) one.suspend()
  try {
    await each(async (one) =>
      samples.add(one.name, `${shape} warm-up`, 0, await warmUp(one, options, host)),
    )
    // Round −1 is discarded: the timers that expired while others warmed up run new code, which makes V8 recompile.
    for (let round = -1; round < options.rounds; round++) {
      requireSpace(options.folder, host)
      await each((one) => one.prepare())
      host.sync()
      for (let turn = 0; turn < turns; turn++) {
        // The order alternates, because a turn can inherit disk writes from the previous one.
        for (const one of (round + turn) % 2 === 0 ? contenders : contenders.toReversed()) {
          const rate = samples.median(one.name, `${shape} warm-up`, 'gibPerSecond')!
          if (options.syncsEveryTurn) host.sync()
          host.beforeTurn(seconds * rate * WRITE_RATE_MARGIN)
          one.resume()
          await one.turn(seconds)
          one.suspend()
        }
      }
      for (const one of contenders) {
        const figures = await one.report()
        if (round >= 0) samples.add(one.name, shape, round, figures)
      }
    }
  } finally {
    for (const one of contenders) one.resume()
  }
}

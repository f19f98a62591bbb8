// Cuts the power of a broker under full load, again and again, by shutting down the file system of its store.
//
//   node e2e/faults/power-cut.ts [--cycles 50] [--seed N] [--fs ext4|xfs] [--flush SYNC_FLUSH|ASYNC_FLUSH]
//
// With SYNC_FLUSH, the exit code is 0 when no acknowledged message was lost. With ASYNC_FLUSH, it is 0 when some were
// lost, but only the newest ones. Otherwise it is 1. The seed decides when the power is cut, but not what the broker is
// doing then.

import { parseArgs } from 'node:util'
import { Prng } from '@apogee/base'
import { assertBound } from '@apogee/base/testing'
import type { RunningProcess } from '../harness/processes.ts'
import { createTopic } from '../harness/raw-client.ts'
import type { Problem, Sighting } from '../kill/history.ts'
import { Load, queues, readAll, topic } from '../kill/load.ts'
import { CutHistory } from './cut-history.ts'
import { endOf, FaultBroker, killAndWait } from './fault-broker.ts'
import { readLog } from './log-on-disk.ts'
import { requireTools } from './tools.ts'
import { type FileSystem, LoopVolume, nameAnotherBoot } from './volume.ts'

const VOLUME_MIB = 1024
/** After this many bytes of log, the test creates a new file system, so that the volume never becomes full. */
const LOG_BYTES_MAX = 256 << 20
const ACKNOWLEDGED_MIN = 51
const LOAD_MS_MIN = 100
const LOAD_MS_SPREAD = 700
/** After every fourth power cut, another one follows while the broker recovers. */
const CUT_DURING_RECOVERY = 4
/** A broker under load notices the dead disk at once, and must end by itself within this time. */
const EXIT_MS_MAX = 3000
const EXIT_TIMEOUT_MS = 60_000

export interface PowerCutOptions {
  fileSystem: FileSystem
  flush: 'SYNC_FLUSH' | 'ASYNC_FLUSH'
  cycles: number
  seed: number
  log: (line: string) => void
}

interface PowerCutReport {
  problems: Problem[]
  acknowledged: number
  /** Number of acknowledged messages that were missing after a cut. */
  lost: number
}

class PowerCutRun {
  private readonly options: PowerCutOptions
  private readonly random: Prng
  private readonly volume: LoopVolume
  private readonly broker: FaultBroker
  private readonly report: PowerCutReport = { problems: [], acknowledged: 0, lost: 0 }
  private history = new CutHistory()
  private positions = new Map<number, number>()
  private nextId = 0
  private fresh = true

  constructor(options: PowerCutOptions, volume: LoopVolume, broker: FaultBroker) {
    this.options = options
    this.random = new Prng(options.seed)
    this.volume = volume
    this.broker = broker
  }

  async run(): Promise<PowerCutReport> {
    for (let cycle = 0; cycle < this.options.cycles; cycle++) {
      await this.cycle(cycle)
      if (this.report.problems.length > 0) break
    }
    return this.report
  }

  private async cycle(cycle: number): Promise<void> {
    const { running } = await this.broker.start()
    try {
      if (this.fresh) await createTopic(this.broker.brokerAddr, topic, queues)
      this.fresh = false
      const load = new Load(this.history, this.random, this.nextId, this.positions)
      await load.start(this.broker.brokerAddr)
      await load.waitForMore(ACKNOWLEDGED_MIN)
      const loadMs = LOAD_MS_MIN + this.random.below(LOAD_MS_SPREAD)
      await new Promise((resolve) => setTimeout(resolve, loadMs))
      const power = await this.volume.armPowerCut()
      this.history.cutBegins()
      await power.cut()
      this.history.cutIsDone()
      await this.expectExit(running)
      await load.stop()
      this.nextId = load.nextId
      this.report.acknowledged += load.counts.acknowledged
      const { acknowledged, consumed } = load.counts
      const line = `cycle ${cycle}: ${loadMs} ms, ${acknowledged} acknowledged, ${consumed} consumed`
      this.options.log(line)
    } finally {
      await killAndWait(running)
    }
    await this.powerIsBack()
    this.history.powerIsBack()
    if (this.random.below(CUT_DURING_RECOVERY) === 0) await this.cutDuringRecovery()
    await this.judge(cycle)
  }

  private async expectExit(running: RunningProcess): Promise<void> {
    const startedMs = performance.now()
    const end = await endOf(running, EXIT_TIMEOUT_MS)
    const tookMs = performance.now() - startedMs
    assertBound(tookMs <= EXIT_MS_MAX, `the broker ran on a dead disk for ${tookMs} ms`)
    if (end !== null && end.code !== 0 && end.code !== null) return
    const how = end === null ? `still ran after ${EXIT_TIMEOUT_MS} ms` : `exited ${end.code}`
    throw new Error(`the broker met a dead disk and ${how}`)
  }

  private async cutDuringRecovery(): Promise<void> {
    const running = this.broker.launch()
    const power = await this.volume.armPowerCut()
    await new Promise((resolve) => setTimeout(resolve, this.random.below(500)))
    await power.cut()
    await killAndWait(running)
    await this.powerIsBack()
  }

  private async powerIsBack(): Promise<void> {
    await this.volume.remount()
    nameAnotherBoot(this.broker.storeDir)
  }

  private async judge(cycle: number): Promise<void> {
    const { running } = await this.broker.start()
    let found: Sighting[]
    try {
      found = await readAll(this.broker.brokerAddr)
    } finally {
      await killAndWait(running)
    }
    this.add(this.judgeLog(found))
    const problems = this.history.judge(found)
    if (this.options.flush === 'SYNC_FLUSH') {
      this.add(problems)
    } else {
      const losses = problems.filter(({ kind }) => kind === 'lost')
      this.report.lost += losses.length
      this.add(problems.filter(({ kind }) => kind !== 'lost' && kind !== 'disappeared'))
      this.startAnew(found)
      this.options.log(`cycle ${cycle}: ${losses.length} lost, ${found.length} kept`)
    }
    if (readLog(this.broker.storeDir).end > LOG_BYTES_MAX) await this.reformat()
  }

  /** Checks that the files contain a log without gaps, with exactly the messages that the broker delivers. */
  private judgeLog(found: readonly Sighting[]): Problem[] {
    const { records, remainsAt } = readLog(this.broker.storeDir)
    const stored = records.filter((record) => record.topic === topic).length
    const problems: Problem[] = []
    if (stored !== found.length) {
      const detail = `${stored} records in the files, ${found.length} shown`
      problems.push({ kind: 'phantom', detail })
    }
    if (remainsAt !== null) {
      problems.push({ kind: 'phantom', detail: `remains of a record at ${remainsAt}` })
    }
    return problems
  }

  /**
   * Starts a new history with the messages that have survived the cut. They are on disk, so they must survive the next
   * one.
   */
  private startAnew(found: readonly Sighting[]): void {
    this.history = new CutHistory()
    this.positions = new Map()
    for (const sighting of found) {
      this.history.recordSend(sighting.id, sighting.digest)
      this.history.recordAcknowledgement(sighting)
    }
  }

  private async reformat(): Promise<void> {
    await this.volume.reformat()
    this.startAnew([])
    this.fresh = true
  }

  private add(problems: readonly Problem[]): void {
    this.report.problems.push(...problems)
  }
}

export async function powerCutRun(options: PowerCutOptions): Promise<PowerCutReport> {
  const volume = await LoopVolume.create(options.fileSystem, VOLUME_MIB)
  const broker = await FaultBroker.prepare(volume.path, { flushDiskType: options.flush })
  try {
    return await new PowerCutRun(options, volume, broker).run()
  } finally {
    await broker.dispose()
    await volume.dispose()
  }
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      cycles: { type: 'string', default: '50' },
      seed: { type: 'string', default: String(Date.now() % 1_000_000) },
      fs: { type: 'string', default: 'ext4' },
      flush: { type: 'string', default: 'SYNC_FLUSH' },
    },
  })
  await requireTools()
  const options: PowerCutOptions = {
    cycles: Number(values.cycles),
    seed: Number(values.seed),
    fileSystem: values.fs === 'xfs' ? 'xfs' : 'ext4',
    flush: values.flush === 'ASYNC_FLUSH' ? 'ASYNC_FLUSH' : 'SYNC_FLUSH',
    log: (line) => console.log(line),
  }
  console.log(`seed ${options.seed}`)
  const { problems, acknowledged, lost } = await powerCutRun(options)
  for (const { kind, detail } of problems.slice(0, 20)) console.log(`${kind}: ${detail}`)
  console.log(`${acknowledged} acknowledged, ${lost} lost, ${problems.length} problems`)
  const asPromised = options.flush === 'SYNC_FLUSH' || lost > 0
  process.exitCode = problems.length === 0 && asPromised ? 0 : 1
}

if (import.meta.main) await main()

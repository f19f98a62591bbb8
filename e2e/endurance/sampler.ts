// Measures all servers at intervals, and prints the samples.
import { existsSync, readdirSync, statSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { PATIENCE_MS } from './activities.ts'
import type { Member } from './deployment.ts'
import { formatUsage, HEADER, type Usage } from './samples.ts'
import type { Schedule } from './schedule.ts'

/** It shares no factor with the intervals of the workloads, so that the samples cover all their phases. */
const INTERVAL_MAX_MS = 29_000
const SAMPLES_MIN = 6

export class Sampler {
  /** The samples after the warm-up, for each server that is never restarted. */
  readonly samples: Map<Member, Usage[]> = new Map()
  private readonly members: readonly Member[]
  private readonly schedule: Schedule

  constructor(members: readonly Member[], schedule: Schedule) {
    this.members = members
    this.schedule = schedule
    for (const member of members) if (!member.isRestarted) this.samples.set(member, [])
  }

  /**
   * The warm-up is the first half of the run, because V8 optimizes rarely used code late.
   * Rejects if a server has crashed.
   */
  async run(snapshotDir: string | undefined): Promise<void> {
    const { schedule } = this
    let isWarm = false
    const step = async (): Promise<void> => {
      if (!isWarm && schedule.elapsedMs >= schedule.durationMs / 2) {
        isWarm = true
        schedule.print('the warm-up has ended')
        await this.writeSnapshots(snapshotDir, 'warm')
      }
      schedule.print(HEADER)
      for (const member of this.members) {
        const usage = await measure(member)
        schedule.print(
          usage === null ? `${member.name} is restarting` : formatUsage(member.name, usage),
        )
        if (isWarm && usage !== null) this.samples.get(member)?.push(usage)
      }
    }
    await schedule.repeat(
      Math.min(INTERVAL_MAX_MS, schedule.durationMs / SAMPLES_MIN),
      step,
      SAMPLES_MIN,
    )
    await this.writeSnapshots(snapshotDir, 'end')
  }

  private async writeSnapshots(dir: string | undefined, phase: string): Promise<void> {
    if (dir === undefined) return
    for (const member of this.samples.keys()) {
      const file = join(dir, `${member.name}-${phase}.heapsnapshot`)
      await probe(member, file)
      this.schedule.print(`wrote ${file}`)
    }
  }
}

/** Returns null during a planned restart. */
async function measure(member: Member): Promise<Usage | null> {
  const { isRunning, pid } = member.server
  if (!isRunning) return null
  try {
    const memory = await probe(member)
    const descriptors = readdirSync(`/proc/${pid}/fd`).length
    return { ...memory, descriptors, metadata: metadataBytes(member) }
  } catch (cause) {
    if (member.server.pid !== pid) return null
    throw new Error(`${member.name} has crashed or hangs: ${String(cause)}`, { cause })
  }
}

async function probe(
  { dir }: Member,
  snapshotFile?: string,
): Promise<Omit<Usage, 'descriptors' | 'metadata'>> {
  const socket = connect({ path: join(dir, 'heap.sock'), signal: AbortSignal.timeout(PATIENCE_MS) })
  socket.write(JSON.stringify({ snapshotFile }))
  return (await json(socket)) as Usage
}

function metadataBytes({ metadataDirs }: Member): number {
  let bytes = 0
  for (const dir of metadataDirs.filter((one) => existsSync(one))) {
    for (const name of readdirSync(dir)) {
      // Copies exist only some of the time, and the audit log rotates by size.
      if (/\.(?:bak|tmp)$|audit/.test(name)) continue
      const stats = statSync(join(dir, name), { throwIfNoEntry: false })
      if (stats?.isFile()) bytes += stats.size
    }
  }
  return bytes
}

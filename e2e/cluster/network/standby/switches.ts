// Switches between the sites with the CLI. Direct writes measure the outage, so that no client's route cache affects it.
import { deepEqual, ok } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { BrokerNode } from '../../../harness/broker-node.ts'
import { codes } from '../../../harness/raw-client.ts'
import { until } from '../../../harness/until.ts'
import { type DataCenter, WAIT_MS } from './data-center.ts'

/** The caller creates it. */
export const PROBE_TOPIC = 'Probe'
const PROBE_INTERVAL_MS = 50

/** A row of `apogee standby switch`. */
export interface SwitchRow {
  readonly broker: string
  readonly action: string
  readonly lastMessageAtMs: number
}

interface Write {
  readonly brokerName: string
  readonly sentMs: number
  readonly acknowledgedMs: number
}

/** Keeps writing to each broker of the given names at one site. */
export class WriteProbe {
  /** The acknowledged writes. */
  readonly writes: Write[] = []
  failures = 0
  private readonly names: readonly string[]
  private readonly loops: Promise<void>[]
  private isStopped = false

  constructor(site: DataCenter, names: readonly string[]) {
    this.names = names
    this.loops = names
      .flatMap((name) => site.brokersOf(name))
      .map((node) => this.keepWriting(site, node))
  }

  writesOf(name: string): Write[] {
    return this.writes.filter(({ brokerName }) => brokerName === name)
  }

  async untilWritten(): Promise<void> {
    for (const name of this.names)
      await until(`${name} acknowledges a write`, WAIT_MS, () => this.writesOf(name).length > 0)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.isStopped = true
    await Promise.all(this.loops)
  }

  private async keepWriting(site: DataCenter, node: BrokerNode): Promise<void> {
    while (!this.isStopped) {
      const sentMs = performance.now()
      const header = {
        a: 'probe',
        b: PROBE_TOPIC,
        c: 'TBW102',
        d: 1,
        e: 0,
        f: 0,
        g: Date.now(),
        h: 0,
      }
      const response = await site
        .client(node)
        .then((client) => client.request(codes.sendMessageV2, header, Buffer.from('probe')))
        .catch(() => null)
      if (response?.code === 0)
        this.writes.push({ brokerName: node.brokerName, sentMs, acknowledgedMs: performance.now() })
      else this.failures++
      await sleep(PROBE_INTERVAL_MS)
    }
  }
}

/** Returns the longest time in which a broker name acknowledged no write. Resolves when the old site follows. */
export async function plannedSwitch(
  from: DataCenter,
  to: DataCenter,
  names: readonly string[],
): Promise<{ pauseMs: number; commandMs: number }> {
  await using before = new WriteProbe(from, names)
  await using after = new WriteProbe(to, names)
  await before.untilWritten()
  const startedMs = performance.now()
  const rows = await to.rows<SwitchRow>(`standby switch --yes${selectionOf(names)}`)
  const commandMs = performance.now() - startedMs
  assertActions(rows, names, 'switch')
  await after.untilWritten()
  await from.untilFollowing(names.flatMap((name) => from.brokersOf(name)))
  const pauses = names.map((name) => {
    const resumedMs = after.writesOf(name)[0]!.acknowledgedMs
    ok(
      before.writesOf(name).every(({ sentMs }) => sentMs < resumedMs),
      `both sites acknowledged writes of ${name}`,
    )
    const times = [...before.writesOf(name), ...after.writesOf(name)].map(
      (one) => one.acknowledgedMs,
    )
    return Math.max(...times.slice(1).map((time, index) => time - times[index]!))
  })
  return { pauseMs: Math.max(...pauses), commandMs }
}

/**
 * Promotes a site whose primary is lost. Both times end when each name has acknowledged a write. `promotionMs` begins with
 * the command, and `restartMs` when a broker accepts its request.
 */
export async function promote(
  site: DataCenter,
  names: readonly string[],
): Promise<{ promotionMs: number; restartMs: number; rows: SwitchRow[] }> {
  await using probe = new WriteProbe(site, names)
  const startedMs = performance.now()
  const rows = await site.rows<SwitchRow>(`standby switch --accept-loss --yes${selectionOf(names)}`)
  assertActions(rows, names, 'promote')
  await probe.untilWritten()
  const resumedMs = Math.max(...names.map((name) => probe.writesOf(name)[0]!.acknowledgedMs))
  const statuses = await Promise.all(
    names.map(async (name) => site.status(await site.leader(name))),
  )
  const decidedMs =
    Math.min(...statuses.map(({ switchedAtMs }) => switchedAtMs)) - performance.timeOrigin
  return { promotionMs: resumedMs - startedMs, restartMs: resumedMs - decidedMs, rows }
}

/** The command switches either one name or all. */
function selectionOf(names: readonly string[]): string {
  return names.length === 1 ? ` -b ${names[0]}` : ''
}

function assertActions(
  rows: readonly SwitchRow[],
  names: readonly string[],
  expected: string,
): void {
  deepEqual(
    rows.map(({ action, broker }) => [broker, action]),
    names.map((name) => [name, expected]),
  )
}

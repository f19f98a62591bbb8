// Functions that the replication scenarios share: measuring groups in turn, warming up brokers, and waiting for slaves.
import { logRange } from '../../e2e/harness/broker-facts.ts'
import type { BrokerNode } from '../../e2e/harness/broker-node.ts'
import { RawClient } from '../../e2e/harness/raw-client.ts'
import { until } from '../../e2e/harness/until.ts'
import type { ReplicaSet } from '../candidates/pair.ts'
import type { SendReport } from '../load/send-load.ts'
import { type BenchOptions, interleave, type LoadArguments, runLoad } from './scenario.ts'

export const PIN_NOTE = 'masters on core 0; slaves, clients and load on core 1'
const CONNECT_MS = 60_000
const SEND_MESSAGE_V2 = 310

/**
 * Sends messages until the code of both nodes of a pair is compiled. The slave's code runs for each message that it
 * replicates.
 */
export async function warmUpGroup(
  group: ReplicaSet,
  options: BenchOptions,
  load: LoadArguments,
): Promise<void> {
  const seconds = group.name === 'apache' ? options.jvmWarmupSeconds : options.warmupSeconds
  const busy = { connections: 4, inflight: 16, ...load, warmup: 0, seconds }
  for (const master of group.masters) await runLoad<SendReport>('send-load', master, busy, options)
}

/** Measures groups in turn like `interleave`, but waits before each measurement until the slaves are connected again. */
export function interleaveGroups(
  groups: readonly ReplicaSet[],
  rounds: number,
  measure: (group: ReplicaSet, round: number) => Promise<void>,
): Promise<void> {
  return interleave(groups, rounds, async (group, round) => {
    await waitUntilConnected(group)
    await measure(group, round)
  })
}

/**
 * Waits until the slaves replicate. After a long suspension they have to connect again, which takes Apache's slave up to
 * ten seconds.
 */
export async function waitUntilConnected({ masters, slaves }: ReplicaSet): Promise<void> {
  for (const [index, slave] of slaves.entries()) {
    const master = masters[index] as BrokerNode
    await until(`${slave.brokerName}: the slave follows`, CONNECT_MS, async () => {
      const code = await probe(master.address)
      const [one, other] = [await logRange(master.address), await logRange(slave.address)]
      return code === 0 && one.max === other.max
    })
  }
}

/**
 * Sends a message to a topic that every broker has, and returns the response code. With synchronous replication the code
 * tells whether a slave has the message.
 */
async function probe(address: string): Promise<number> {
  const client = await RawClient.connect(address)
  const properties = `UNIQ_KEY\u0001${'0'.repeat(32)}\u0002WAIT\u0001true\u0002`
  const names = { a: 'probe', b: 'BenchmarkTest', c: 'TBW102', d: 4, e: 0, f: 0, g: Date.now() }
  const fields = { ...names, h: 0, i: properties, j: 0, k: false, l: 0, m: false }
  try {
    return (await client.request(SEND_MESSAGE_V2, fields, Buffer.from('probe'))).code
  } finally {
    client.close()
  }
}

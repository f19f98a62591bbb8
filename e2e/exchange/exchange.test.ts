// Passes one store from broker to broker. Apache's broker opens, reads and extends what Apogee's has written, and the
// other way round, after a normal stop and after kill -9. With EXCHANGE_SELF_CHECK=1 all brokers are Apache's. A test
// that then fails is wrong itself.
import { cpSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { startApache } from '../harness/apache.ts'
import { startApogee } from '../harness/apogee.ts'
import { freePorts, temporaryFolder } from '../harness/processes.ts'
import { createGroup, createTopic, RawClient } from '../harness/raw-client.ts'
import type { Ports, Target, TargetKind } from '../harness/target.ts'
import { chains } from './chains.ts'
import { delayedTopic, Estate, group, Owner, queues, topic } from './phase.ts'

/** Both brokers refuse files whose size is not the configured one. */
const brokerConf = {
  mappedFileSizeCommitLog: 4 << 20,
  mappedFileSizeConsumeQueue: 20 * 300,
  maxHashSlotNum: 5000,
  maxIndexNum: 20_000,
}

async function phase(
  kind: TargetKind,
  dir: string,
  ports: Ports,
  estate: Estate,
  ending: 'stop' | 'kill',
): Promise<void> {
  const start = kind === 'apache' ? startApache : startApogee
  const target: Target = await start({ dir, ports, brokerConf })
  try {
    if (estate.phase === 0) {
      await createTopic(target.brokerAddr, topic, queues)
      await createTopic(target.brokerAddr, delayedTopic, 1)
      await createGroup(target.brokerAddr, group)
    }
    const client = await RawClient.connect(target.brokerAddr)
    const owner = new Owner(client, estate)
    await owner.checkAll()
    const before = estate.written.length
    // After a kill, Apache's broker deletes the index files that it cannot trust, and does not build them again.
    if (ending === 'stop') await owner.checkLookups(0)
    // A killed broker may not have stored the last committed offset yet.
    if (ending === 'stop') await owner.checkCommitted()
    await owner.checkDelayed(ending === 'kill')
    await owner.write()
    await owner.checkAll()
    await owner.checkLookups(before)
    client.close()
  } catch (error) {
    keep(dir, kind, estate.phase)
    await target.kill()
    throw error
  }
  await (ending === 'stop' ? target.stop() : target.kill())
}

/** Keeps a copy of the store at the time of the failure, when E2E_KEEP is set. */
function keep(dir: string, kind: TargetKind, number: number): void {
  if (process.env['E2E_KEEP'] === undefined || !existsSync(join(dir, 'store'))) return
  cpSync(join(dir, 'store'), join(dir, `store-failed-${number}-${kind}`), { recursive: true })
}

// Two tests run at the same time, because they wait for Apache's timers a third of the time.
describe('one store, several owners', { concurrency: 2 }, () => {
  for (const ending of ['stop', 'kill'] as const) {
    for (const chain of chains) {
      const name = `${chain.join(' -> ')} by ${ending === 'stop' ? 'clean stop' : 'kill -9'}`
      test(name, { timeout: 600_000 }, async () => {
        const dir = temporaryFolder('exchange')
        const ports = { namesrv: await freePorts(1), broker: (await freePorts(4)) + 2 }
        const estate = new Estate()
        for (const kind of [...chain, chain[0] as TargetKind]) {
          await phase(kind, dir, ports, estate, ending)
        }
      })
    }
  }
})

import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { RECORD_MAGIC, RECORD_MAGIC_BLANK } from '@apogee/protocol'
import type { BrokerNode } from './slave/testing/cluster-world.ts'
import { ReplicaPair } from './testing/replica-pair.ts'

const SEED = 84_300
const FILE_SIZE = 65_536
const FILES = {
  mappedFileSizeCommitLog: FILE_SIZE,
  scrubBytesPerSecond: 0,
} as const
/** The large message does not fit into the first file, which therefore ends with a long padding. */
const TEXTS = [...Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(300)), 'large'.padEnd(30_000)]

/** Changes the bytes of a file, whose end-of-file marker is at `marker`. */
type Damage = (bytes: Buffer, marker: number) => void

const DAMAGES: Record<string, Damage> = {
  'a zeroed end-of-file marker': (bytes, marker) => bytes.fill(0, marker),
  'a wrong size in the end-of-file marker': (bytes, marker) => bytes.writeInt8(1, marker),
  'a changed byte in the padding': (bytes, marker) => bytes.writeInt8(1, marker + 1000),
  'an overwritten padding': (bytes, marker) => bytes.fill(7, marker + 8),
  'a zeroed range up to the end of a file': (bytes, marker) => bytes.fill(0, marker - 12_000),
  'a zeroed range within a file': (bytes) => bytes.fill(0, 40_960, 41_984),
}

function damageFirstFile(node: BrokerNode, damage: Damage): void {
  const file = node.simHost.disk.open('/store/commitlog/00000000000000000000')
  const bytes = Buffer.alloc(FILE_SIZE)
  file.readNow(bytes, 0, FILE_SIZE, 0)
  let marker = 0
  while (bytes.readInt32BE(marker + RECORD_MAGIC) !== RECORD_MAGIC_BLANK) {
    marker += bytes.readInt32BE(marker)
  }
  damage(bytes, marker)
  file.writeNow(bytes, 0)
  file.close()
}

for (const side of ['master', 'slave'] as const) {
  for (const [title, damage] of Object.entries(DAMAGES)) {
    test(`${title} on the ${side} is not a divergence`, async () => {
      const pair = new ReplicaPair(SEED, FILES, FILES)
      const { cluster, master, slave } = pair
      const errors = new Set<string>()
      cluster.log = {
        ...cluster.log,
        error: (fields) => void errors.add((fields as { event: string }).event),
      }
      await pair.start()
      for (const text of TEXTS) await pair.send(text)
      await pair.untilSame()
      await pair.stop()
      damageFirstFile(pair[side], damage)
      await master.start()
      await slave.start()
      await pair.send('next')
      await cluster.pass(10_000)
      equal(slave.services.store.maxPhysicalOffset, master.services.store.maxPhysicalOffset)
      equal(errors.has('ha_logs_diverged'), false)
      for (const node of [master, slave]) {
        deepEqual(await cluster.allTexts(node, 'orders'), [...TEXTS, 'next'])
        deepEqual(node.services.store.damageReport.open, [])
      }
      await pair.stop()
    })

    test(`tail recovery succeeds despite ${title} on the ${side}`, async () => {
      const pair = await new ReplicaPair(
        SEED,
        { ...FILES, brokerRole: 'SYNC_MASTER' },
        FILES,
      ).start()
      const { cluster, master, slave } = pair
      for (const text of TEXTS) await pair.send(text)
      await cluster.pass(20_000)
      await pair.send('acknowledged')
      master.simHost.cutPower({ keep: 0, damage: 0 })
      await slave.stop()
      damageFirstFile(pair[side], damage)
      await slave.start()
      await pair.masterReturns()
      deepEqual(await cluster.allTexts(master, 'orders'), [...TEXTS, 'acknowledged'])
      await pair.untilInSync()
      await pair.stop()
    })
  }
}

test('damage on the slave does not hide a divergence that begins there', async () => {
  const pair = await new ReplicaPair(SEED, FILES, FILES).start()
  const { cluster, master, slave } = pair
  await pair.send('both')
  await cluster.pass(20_000)
  const forkAt = master.services.store.maxPhysicalOffset
  const backup = master.simHost.backUp()
  for (const text of TEXTS) await pair.send(text)
  await pair.untilSame()
  await pair.stop()
  master.simHost.restore(backup)
  await pair.masterReturns()
  // These records have the same sizes as the slave's.
  for (const text of TEXTS.slice(5, 8)) await pair.send(text)
  await master.stop()
  damageFirstFile(slave, (bytes) => bytes.fill(0, forkAt, forkAt + 40))
  await slave.start()
  await pair.masterReturns()
  equal((await pair.divergence(slave)).hasCommonPart, true)
  deepEqual(await cluster.allTexts(master, 'orders'), ['both', ...TEXTS.slice(5, 8)])
  await pair.stop()
})

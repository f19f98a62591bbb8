// Follows the procedure for a full disk while a Java producer and consumer keep running. The other procedures need no
// root, and are in ../procedures.test.ts.
import { equal } from 'node:assert/strict'
import { statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { MemoryVolume } from '../../faults/volume.ts'
import type { BrokerNode } from '../../harness/broker-node.ts'
import { createTopic } from '../../harness/raw-client.ts'
import { until } from '../../harness/until.ts'
import { logFileNames } from '../compare-logs.ts'
import { sendWhole } from '../one-send.ts'
import { startJvm } from '../procedures/application.ts'
import { Site } from '../procedures/site.ts'
import { WAIT_MS } from '../witness-steps.ts'

const VOLUME_MIB = 64
const TWO_DAYS_MS = 48 * 3_600_000
/** The product's default, which the other tests raise. */
const CONF = { diskMaxUsedSpaceRatio: 75 }

/** Fills more than two log files with another topic, and makes them two days old. Returns the end of the old files. */
async function writeOldFiles(master: BrokerNode): Promise<number> {
  await createTopic(master.address, 'archive', 1)
  for (let i = 0; i < 20; i++) {
    equal((await sendWhole(master.address, 'archive', 'x'.repeat(1 << 20))).code, 0)
  }
  await master.stop()
  const starts = logFileNames(master.logDir).map(Number)
  const ages = Object.fromEntries(starts.slice(0, -1).map((start) => [start, TWO_DAYS_MS]))
  writeFileSync(join(master.storeDir, 'config/fileAges.json'), JSON.stringify(ages))
  await master.start()
  return starts.at(-1)!
}

/** Raises the disk usage to 93 %, and waits until sends are rejected. */
async function fill({ path }: MemoryVolume, file: string, { address }: BrokerNode): Promise<void> {
  const { bavail, blocks, bsize } = statfsSync(path)
  writeFileSync(join(path, file), Buffer.alloc(Math.floor(bavail - 0.07 * blocks) * bsize, 1))
  const isRejected = async (): Promise<boolean> =>
    /disk/.test((await sendWhole(address, 'archive', 'probe')).remark)
  await until('sends are rejected', WAIT_MS, isRejected)
}

test('a full disk is enlarged and freed under Java traffic', async (t) => {
  const jvm = await startJvm()
  const volume = await MemoryVolume.create(VOLUME_MIB)
  const site = await Site.prepare(t, jvm, { topology: 'masters', stores: volume.path, conf: CONF })
  t.after(() => Promise.all([jvm.kill(), volume.dispose()]))
  await site.start()
  const { master } = site.cluster
  const oldEnd = await writeOldFiles(master)
  await site.procedure('recovery.md#a-disk-is-full larger disk', async () => {
    await fill(volume, 'first', master)
    await volume.resize(1.25 * VOLUME_MIB)
  })
  await site.procedure('recovery.md#a-disk-is-full shorter retention', async () => {
    await fill(volume, 'second', master)
    await site.apogee(`broker set-config fileReservedTime 24 -b ${master.address} --yes`)
    site.application.mayDelete(({ logOffset }) => logOffset < oldEnd)
  })
})

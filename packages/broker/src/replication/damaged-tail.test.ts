import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import { textsOf } from '../testing/requests.ts'
import { MASTER_HOST, ReplicaPair } from './testing/replica-pair.ts'

const SEED = 70_200

/** Places of a record from its body on: the magic number, the body, and the properties behind the topic. */
const PLACES = { head: -84, body: 0, properties: 20 }

/** Changes a byte of the message `text` in the log of the master, which is down. */
function damage({ cluster }: ReplicaPair, text: string, place: number): void {
  const { disk } = cluster.world.host(MASTER_HOST)
  const file = disk.open('/store/commitlog/00000000000000000000')
  const bytes = Buffer.alloc(file.size())
  file.readNow(bytes, 0, bytes.length, 0)
  file.writeNow(Buffer.from('X'), bytes.indexOf(text) + place)
  file.close()
}

for (const [what, place] of Object.entries(PLACES)) {
  test(`messages that only the slave has come back although the ${what} of one before them is damaged`, async () => {
    const pair = await new ReplicaPair(SEED, { brokerRole: 'SYNC_MASTER' }).start()
    const { cluster, master } = pair
    for (const text of ['first', 'damaged'])
      equal((await pair.send(text)).code, ResponseCode.SUCCESS)
    // The checkpoint says that these messages are on disk.
    await cluster.pass(20_000)
    equal((await pair.send('promised')).code, ResponseCode.SUCCESS)
    cluster.world.host(MASTER_HOST).cutPower({ keep: 0, damage: 0 })
    damage(pair, 'damaged', place)
    await pair.masterReturns()
    deepEqual(textsOf(await pair.pull(master, 0)), ['first', 'damaged', 'promised'])
    await pair.stop()
  })
}

test("tail recovery succeeds although the slave's copy of the master's last record is overwritten", async () => {
  const pair = await new ReplicaPair(
    SEED,
    { brokerRole: 'SYNC_MASTER' },
    { scrubBytesPerSecond: 0 },
  ).start()
  const { cluster, master, slave } = pair
  await pair.send('first')
  const lastAt = master.services.store.maxPhysicalOffset
  await pair.send('last')
  await cluster.pass(20_000)
  await pair.send('acknowledged')
  master.simHost.cutPower({ keep: 0, damage: 0 })
  await slave.stop()
  const file = slave.simHost.disk.open('/store/commitlog/00000000000000000000')
  file.writeNow(Buffer.alloc(40, 7), lastAt)
  file.close()
  await slave.start()
  await pair.masterReturns()
  deepEqual(textsOf(await pair.pull(master, 0)), ['first', 'last', 'acknowledged'])
  await pair.stop()
})

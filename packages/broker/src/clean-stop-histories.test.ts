// A planned stop or handover at a random moment, while every kind of background copy is in flight, repeats no message.
import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import { ResponseCode } from '@apogee/protocol'
import { properties, sendRequest } from './testing/requests.ts'
import { RetentionScene, type Shape } from './testing/retention-scene.ts'

const EACH = 300
const TRANSACTIONS = 20
const VALUES = {
  mappedFileSizeCommitLog: 4 << 20,
  messageDelayLevel: '3s',
  scheduleInFlightMax: 16,
} as const

/** Each procedure ends with a master that serves. */
const PROCEDURES: [title: string, Shape, (scene: RetentionScene) => Promise<unknown>][] = [
  ['a restart of a single master', 'single', restart],
  ['a restart of a master with a slave', 'pair', restart],
  ['the promotion of a slave after its master has stopped', 'pair', promote],
  ['a restart of a Raft leader', 'group', restart],
  ['a change of the preferred leader', 'group', (scene) => scene.group!.lead(scene.replicas[0]!)],
]

function isLogWrite({ kind, path }: { kind: string; path: string }): boolean {
  return kind === 'write' && path.includes('commitlog')
}

async function restart(scene: RetentionScene): Promise<void> {
  const { master } = scene
  await master.stop(10_000)
  await master.start()
}

async function promote({ master, replicas: [slave] }: RetentionScene): Promise<void> {
  await master.stop(10_000)
  await slave!.stop()
  await slave!.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  await master.start({ brokerRole: 'SLAVE', brokerId: 1 })
}

/** Sends messages that become due in the next seconds. Many timers share their time. Returns their bodies. */
async function sendWaiting({ cluster, master }: RetentionScene): Promise<string[]> {
  const dueMs = master.env!.clock.wallMs() + 3000
  const bodies: string[] = []
  for (let step = 0; step < 10; step++) {
    const sends = Array.from({ length: EACH / 10 }, (_, i) => `${step}-${i}`).flatMap((id) => [
      send(`level ${id}`, ['DELAY', '1']),
      send(`timer ${id}`, ['TIMER_DELIVER_MS', String(dueMs + 300)]),
      send(`delay ${id}`, ['TIMER_DELAY_MS', '3000']),
    ])
    for (const { code } of await cluster.settle(Promise.all(sends)))
      equal(code, ResponseCode.SUCCESS)
    await cluster.pass(70)
  }
  return bodies

  function send(body: string, property: [string, string]) {
    bodies.push(body)
    const request = sendRequest({ topic: 'due', properties: properties(property) }, body)
    return cluster.client.invoke(master.address, request, 5000)
  }
}

/** Receives ten messages by POP, and acknowledges half. Returns the others, which become visible with the timers. */
async function leaveInFlight({ cluster, consumer, master }: RetentionScene): Promise<string[]> {
  await cluster.fill(master, 'orders', 10)
  const popped = await consumer.pop({ maxMsgNums: 10, invisibleTime: 3300 })
  equal(popped.length, 10)
  for (const one of popped.splice(5)) await consumer.ack(one)
  return popped.map(({ text }) => text)
}

async function run(shape: Shape, seed: number, act: (typeof PROCEDURES)[number][2]): Promise<void> {
  // A stop waits for the records of acknowledgments and commits, and so for all earlier copies. Even seeds have none.
  const isMixed = seed % 2 === 1
  const transactions = isMixed ? TRANSACTIONS : 0
  const flushDiskType = isMixed ? 'SYNC_FLUSH' : 'ASYNC_FLUSH'
  const scene = await new RetentionScene(shape, seed, { ...VALUES, flushDiskType }).start()
  const { cluster, consumer, master } = scene
  const unacknowledged = isMixed ? await leaveInFlight(scene) : []
  const bodies = await sendWaiting(scene)
  for (let i = 0; i < transactions; i++) {
    await scene.end((await scene.prepare(`commit ${i}`))!)
    bodies.push(`commit ${i}`)
  }
  // Without a connected client, the broker stops without lingering.
  cluster.client.peek(master.address)?.close('done')
  const delivered = transactions + 1 + new Prng(seed).below(EACH / 2)
  await cluster.until(() => master.services.store.maxOffset('due', 0) >= delivered, 20_000, 1)
  // A slow disk keeps the copies in flight until the stop reaches their progress.
  for (const { simHost } of scene.nodes) simHost.disk.faults.failWhen(isLogWrite, { stallMs: 60 })
  await cluster.until(() => master.services.schedule.inFlight > 0, 20_000, 1)
  await act(scene)
  for (const { simHost } of scene.nodes) simHost.disk.faults.clear()
  await cluster.pass(6000)
  await scene.untilSame()
  const texts = await cluster.allTexts(scene.master, 'due')
  const repeated = texts.filter((text, at) => texts.indexOf(text) !== at)
  equal(repeated.length, 0, `seed ${seed} repeats ${repeated.slice(0, 5).join()}`)
  deepEqual(texts.toSorted(), bodies.toSorted(), `seed ${seed}`)
  const again: string[] = []
  for (let i = 0; i < 4; i++) again.push(...(await consumer.texts({ maxMsgNums: 32 })))
  deepEqual(again.toSorted(), unacknowledged.toSorted(), `seed ${seed}`)
  equal(await cluster.settle(scene.master.services.transactions.countOpen()), 0, `seed ${seed}`)
}

for (const [title, shape, act] of PROCEDURES) {
  test(`${title} repeats nothing`, async () => {
    for (const seed of seeds({ first: 58_500, quick: 2, long: 10 })) await run(shape, seed, act)
  })
}

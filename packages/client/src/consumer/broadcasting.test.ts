import { deepEqual, equal, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import type { Env } from '@apogee/env'
import { SimDisk } from '@apogee/env/sim'
import { ErrorCode } from '../api/errors.ts'
import { encodeLocalOffsets } from '../core/offset-table.ts'
import { clientHost } from '../testing/client-world.ts'
import { ConsumerWorld, texts } from '../testing/consumer-world.ts'
import type { Consumer } from './consumer.ts'
import { startConsumer } from './start-consumer.ts'

const SEED = 8_800
const ROOT = '/home/.rocketmq_offsets'

class Member {
  readonly seen: string[] = []
  private readonly consumer: Consumer

  private constructor(consumer: Consumer) {
    this.consumer = consumer
  }

  /** With the options that a program has that says no more than it must. */
  static async start(world: ConsumerWorld, env: Env, group = 'B'): Promise<Member> {
    const options = { group, model: 'broadcasting', subscriptions: { T: '*' } } as const
    const consumer = await world.settle(startConsumer(world.clientIn(env, 1), options))
    const member = new Member(consumer)
    await world.settle(consumer.run((message) => void member.seen.push(message.body.toString())))
    return member
  }

  close(): Promise<void> {
    return this.consumer.close()
  }
}

async function worldOf(seed: number): Promise<ConsumerWorld> {
  const world = new ConsumerWorld(seed)
  await world.start()
  await world.makeTopic('T', 1)
  await world.send('T', texts(3, 'before'))
  return world
}

test('a member gets what was sent while it was down, after a stop and after a kill', async () => {
  const world = await worldOf(SEED)
  const first = await Member.start(world, world.clientEnv(1))
  await world.send('T', ['a'])
  await world.until(() => first.seen.includes('a'))
  await world.settle(first.close())
  await world.send('T', ['b', 'c'])
  const second = await Member.start(world, world.clientEnv(1))
  await world.until(() => second.seen.length === 2)
  deepEqual(second.seen, ['b', 'c'])
  await world.pass(6_000)
  world.world.host(clientHost(1)).kill()
  await world.send('T', ['d'])
  const third = await Member.start(world, world.clientEnv(1))
  await world.until(() => third.seen.length > 0)
  deepEqual(third.seen, ['d'])
})

test('two members of one process each go on where they were', async () => {
  const world = await worldOf(SEED + 1)
  const env = world.clientEnv(1)
  const members = [await Member.start(world, env), await Member.start(world, env)]
  await world.send('T', ['a'])
  await world.until(() => members.every(({ seen }) => seen.includes('a')))
  await world.settle(members[0]!.close())
  await world.send('T', ['b'])
  await world.until(() => members[1]!.seen.includes('b'))
  await world.settle(members[1]!.close())
  const folders = env.disk.list(ROOT)
  deepEqual(folders, [`${clientHost(1)}@DEFAULT`, `${clientHost(1)}@DEFAULT#2`])
  await world.send('T', ['c'])
  const again = [await Member.start(world, env), await Member.start(world, env)]
  await world.until(() => again.every(({ seen }) => seen.includes('c')))
  deepEqual(
    again.map(({ seen }) => seen),
    [['b', 'c'], ['c']],
  )
})

test('offsets of before members had a lasting name are found, the latest of them', async () => {
  const world = await worldOf(SEED + 2)
  const env = world.clientEnv(1)
  const queue = { topic: 'T', brokerName: 'broker-1', queueId: 0 }
  const offsets = { '4711#1234': 0, '4712#99': 2, 'named#1': 1 }
  for (const [instance, offset] of Object.entries(offsets)) {
    const path = `${ROOT}/${clientHost(1)}@${instance}/B/offsets.json`
    const file = env.disk.open(path, { create: true })
    file.writeNow(encodeLocalOffsets([[queue, offset]]), 0)
    file.close()
    await world.pass(10)
  }
  const member = await Member.start(world, env)
  await world.until(() => member.seen.length > 0)
  deepEqual(member.seen, ['before-2'])
})

test('a member that could not be made leaves its folder to the next one', async () => {
  const world = await worldOf(SEED + 3)
  const client = world.client(1)
  const options = { group: 'B', model: 'broadcasting', subscriptions: { T: '*' } } as const
  await rejects(startConsumer(client, { ...options, startTimeoutMs: -1 }), {
    code: ErrorCode.INVALID_ARGUMENT,
  })
  equal(client.offsetFolders.size, 0)
})

test('groups whose names differ only in case keep separate offsets on a disk that ignores case', async () => {
  const world = await worldOf(SEED + 4)
  const own = world.clientEnv(1)
  const disk = new SimDisk({ clock: own.clock, prng: new Prng(SEED), ignoresCase: true })
  const env = { ...own, disk }
  disk.makeFolder('/home')
  const stopped = await Member.start(world, env, 'b')
  const running = await Member.start(world, env, 'B')
  await world.send('T', ['a'])
  await world.until(() => stopped.seen.includes('a'))
  await world.settle(stopped.close())
  await world.send('T', ['b'])
  await world.until(() => running.seen.includes('b'))
  await world.settle(running.close())
  await world.send('T', ['c'])
  const again = await Member.start(world, env, 'b')
  await world.until(() => again.seen.includes('c'))
  deepEqual(again.seen, ['b', 'c'])
  equal([...disk.contents().keys()].filter((path) => path.endsWith('offsets.json')).length, 2)
})

test('on Windows, a group keeps its offsets even if its name is not a valid file name', async () => {
  const world = await worldOf(SEED + 5)
  const own = world.clientEnv(1)
  const disk = new SimDisk({ clock: own.clock, prng: new Prng(SEED), isWindows: true })
  for (const body of ['before', 'while stopped']) {
    const member = await Member.start(world, { ...own, disk }, 'a|b')
    if (body === 'before') await world.send('T', [body])
    await world.until(() => member.seen.includes(body))
    deepEqual(member.seen, [body])
    await world.settle(member.close())
    await world.send('T', ['while stopped'])
  }
})

import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import type { Env } from '../ports.ts'
import { drainPromises } from '../sim/drain-promises.ts'
import { SimWorld } from '../sim/world.ts'
import { assertShortTurns, longestTurn } from './turn-work.ts'

const SIZE = 4000
const names = Array.from({ length: SIZE }, (_, index) => `sixteen-chars-${index}`)
const table = new Map(names.map((name) => [name, 1]))

/** Returns the steps of the server's longest turn after `task` was scheduled on it. */
async function stepsOf(task: (server: Env, other: Env) => unknown): Promise<number> {
  const world = new SimWorld(1)
  const [server, other] = [world.host('server').boot(), world.host('other').boot()]
  server.clock.soon(() => task(server, other))
  const turn = await longestTurn([world.host('server')], async () => {
    await world.clock.runForAsync(100, drainPromises)
    equal([...table].length, SIZE)
  })
  return turn.steps
}

test('work in proportion to a table is counted', async () => {
  const text = names.join()
  const tasks = [
    () => [...table.keys()],
    () => new Set(names),
    () => names.map((name) => name.length),
    () => names.toSorted(),
    () => JSON.stringify(names),
    () => Buffer.from(text),
    async () => {
      for (const _ of names) await Promise.resolve()
    },
  ]
  for (const task of tasks) ok((await stepsOf(task)) >= SIZE, String(task))
})

test('slices, other hosts, the simulated disk and the test itself do not add to a turn', async () => {
  const steps = await stepsOf(({ clock, disk }, other) => {
    for (let at = 0; at < SIZE; at += 100) clock.soon(() => new Set(names.slice(at, at + 100)))
    other.clock.soon(() => [...table])
    disk.apply([{ kind: 'replace', path: '/file', chunks: [Buffer.alloc(1 << 20)] }], () => {})
  })
  ok(steps >= 100 && steps < 1000, `${steps} steps`)
})

test('a long turn fails with its stack, and the built-in functions are restored', async () => {
  const builtins = (): unknown[] => [Reflect.get(Map.prototype, 'get'), JSON.parse, [].map]
  const before = builtins()
  const world = new SimWorld(1)
  const host = world.host('server')
  const copyTable = (): unknown => [...table]
  host.boot().clock.soon(copyTable)
  const pass = (): Promise<void> => world.clock.runForAsync(1, drainPromises)
  await rejects(assertShortTurns([host], pass, 1000), /a turn of server took \d+ steps.*copyTable/s)
  deepEqual(builtins(), before)
})

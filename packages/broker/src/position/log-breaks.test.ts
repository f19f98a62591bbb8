import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { LogBreaks } from './log-breaks.ts'

test('the position of the first loss is kept however many losses follow', () => {
  const breaks = new LogBreaks()
  breaks.addFork(100, 1)
  for (let count = 2; count <= 40; count++) breaks.addLoss(100 * count, count)
  equal(breaks.all.length, 16)
  deepEqual(breaks.all[0], { id: 25, position: 100, atMs: 25, kind: 'loss', isFork: true })
})

test("a standby's fork is adopted once, unless it is at the log start or at or after a known loss", () => {
  const breaks = new LogBreaks()
  breaks.started({ position: 500, atMs: 1, kind: 'loss' }, null, true)
  const positions = (): number[] => breaks.all.map(({ position }) => position)
  breaks.adoptForks(
    [
      [100, 2, 1],
      [300, 3, 0],
      [500, 4, 1],
    ],
    100,
  )
  deepEqual(positions(), [500])
  for (const _ of [1, 2]) breaks.adoptForks([[400, 5, 1]], 100)
  deepEqual(positions(), [400, 400])
  equal(breaks.current, breaks.all[1])
})

for (const [how, learn] of [
  ['records', (breaks) => breaks.addFork(100, 2)],
  [
    'copies',
    (breaks) => breaks.replace([{ id: 1, position: 100, atMs: 2, kind: 'loss', isFork: true }]),
  ],
] as const satisfies [string, (breaks: LogBreaks) => void][]) {
  test(`a broker that ${how} a fork forgets which offsets it has served`, () => {
    const breaks = new LogBreaks()
    breaks.loadReaders([['orders', 'g', [[0, 0]]]])
    const reader = Object.assign(breaks.readers.get('orders', 'g')!.get(0)!, { from: 6, to: 24 })
    breaks.replace([{ id: 1, position: 500, atMs: 1, kind: 'loss' }])
    deepEqual([reader.from, reader.to], [6, 24])
    learn(breaks)
    deepEqual([reader.from, reader.to], [-1, -1])
  })
}

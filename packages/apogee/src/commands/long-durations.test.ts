// Node.js runs a timer of more than 2^31 − 1 ms (24.8 days) after 1 ms.
import { deepEqual, equal } from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { sleep } from '../cli/sleep.ts'
import type { Cluster } from '../embedded/cluster.ts'
import { startCluster } from '../embedded/start-cluster.ts'
import { runCli } from '../testing/run-cli.ts'

const MONTH_MS = 30 * 86_400_000

let cluster: Cluster
before(async () => {
  cluster = await startCluster({ topics: { consume: 1, tail: 1, load: 1 } })
})
after(() => cluster.close())

async function run(line: string): Promise<string> {
  const environment = { NAMESRV_ADDR: cluster.nameservers.join(';') }
  const { code, err, out } = await runCli(line.split(' '), { environment })
  equal(code, 0, err)
  return out
}

test('consume --timeout and tail --until can wait for a month', async () => {
  const until = Date.now() + MONTH_MS
  const flags = { consume: '--group g --timeout 30d', tail: `--until ${until}` }
  const outputs = Object.entries(flags).map(async ([name, own]) => {
    await run(`send ${name} late --delay 1s`)
    return run(`${name} ${name} ${own} --from first --max 1 --format {{body}}`)
  })
  deepEqual(await Promise.all(outputs), ['late\n', 'late\n'])
})

test('bench produce --duration can be a month', async () => {
  const out = await run('bench produce --topic load --duration 30d --count 5 --rate 50 -o json')
  equal((JSON.parse(out) as { messages: number }).messages, 5)
})

test('a sleep of a month outlasts a short one', async (t) => {
  const { signal } = t
  const sleeps = [MONTH_MS, 20].map((ms) => sleep(ms, signal).then(() => ms))
  equal(await Promise.race(sleeps), 20)
})

// Tests the gRPC port of a broker during attacks. A normal client is served meanwhile, and the memory stays bounded.
// HOSTILE_ONLY names the attacks to run.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { assertBound } from '@apogee/base/testing'
import { GrpcClient } from '@apogee/proxy/testing'
import { createTopic, waitForRoute } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { runAttacker } from './attacker.ts'
import * as attacks from './grpc-attacks.ts'
import { BACKLOG } from './grpc-requests.ts'
import { HONEST, HonestGrpcClient, send } from './honest-grpc-client.ts'
import { Victim } from './victim.ts'

const only = process.env['HOSTILE_ONLY']?.split(',') ?? Object.keys(attacks)
const SERVED_MS = 60_000
/** Time for which an attacker keeps its connections after it has sent everything. */
const HOLD_MS = 800
/** The limit is high, because the attacker, the servers, the client and other programs share two cores. */
const SLOWEST_MS = 5000
/** For all attacks together: connectionMemoryMax, the heap that V8 has grown, and buffers that wait to be collected. */
const GROWTH_MIB_MAX = 550

/** For each attack, a word of the warning that must tell the operator about it. */
const WARNINGS: Readonly<Record<string, string>> = {
  settingsFlood: 'grpc_connection_closed',
  unfinishedRequests: 'connectionMemoryMax',
  compressedRequests: 'connectionMemoryMax',
  hoardedHeaders: 'connectionMemoryMax',
  zeroWindow: 'connectionMemoryMax',
}

async function prepare(victim: Victim): Promise<void> {
  const topics = [HONEST.small, HONEST.large, BACKLOG.topic]
  for (const topic of topics) await createTopic(victim.broker, topic, 2)
  for (const topic of topics) await waitForRoute(victim.namesrv, topic)
  using client = new GrpcClient(victim.grpc)
  for (let i = 0; i < 2; i++) await send(client, BACKLOG.topic, 4_000_000)
}

describe('the gRPC port under attack', () => {
  let victim: Victim
  let beforeMiB = 0
  before(async () => {
    victim = await Victim.start()
    await prepare(victim)
    beforeMiB = victim.brokerMiB()
  })
  after(() => victim.kill())

  for (const name of Object.keys(attacks).filter((known) => only.includes(known))) {
    test(name, async () => {
      const logged = victim.log().length
      const honest = new HonestGrpcClient(victim.grpc)
      const hasBegun = (): boolean => Math.min(...Object.values(honest.steps)) > 0
      await until('the first steps of the normal client', SERVED_MS, hasBegun, { pollMs: 10 })
      const target = { dir: victim.dir, broker: victim.grpc, namesrv: victim.namesrv }
      let done: string
      try {
        done = await runAttacker(name, target, HOLD_MS, 0)
      } finally {
        await honest.stop()
      }
      const { errors, slowestMs, steps } = honest
      const grownMiB = victim.peaks().brokerMiB - beforeMiB
      console.log(name, done, JSON.stringify({ ...steps, slowestMs, grownMiB }))
      deepEqual(errors.slice(0, 3), [])
      assertBound(slowestMs < SLOWEST_MS, `a step of the normal client took ${slowestMs} ms`)
      assertBound(grownMiB < GROWTH_MIB_MAX, `the broker grew by ${grownMiB} MiB`)
      const warning = WARNINGS[name]
      if (warning === undefined) equal(/"closed":(\d+)/.exec(done)?.[1], '0')
      else ok(victim.log().includes(warning, logged), `the log has no ${warning}`)
    })
  }

  test('the servers have logged no error, and stop in order', async () => {
    deepEqual(victim.complaints(), [])
    deepEqual(await victim.stop(), [0, 0])
  })
})

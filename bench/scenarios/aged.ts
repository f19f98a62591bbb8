// Compares a new broker with one whose queue and log offsets no longer fit in V8's small integers.
import { join } from 'node:path'
import { writeAgedStore } from '@apogee/broker/testing'
import { nodeEnv } from '@apogee/env/node'
import { RawClient } from '../../e2e/harness/raw-client.ts'
import type { ClientProcess } from '../clients/client-process.ts'
import { PRODUCT_QUEUES, PRODUCT_TOPIC, Products } from '../clients/products.ts'
import { rowOf, type Samples } from '../report/result.ts'
import { compareSends, singleServer } from '../turns/raw-sends.ts'
import {
  type BenchOptions,
  interleave,
  ONLY_APOGEE,
  type Outcome,
  runLoad,
  type Scenario,
} from './scenario.ts'

const AGED = 'apogee aged'
const AGE = {
  logOffset: 2 ** 40,
  queueOffset: 2 ** 32,
  topics: { [PRODUCT_TOPIC]: PRODUCT_QUEUES },
}
/** Small messages make the cost per message most visible, and keep the new broker's log short. */
const LOAD = {
  topic: PRODUCT_TOPIC,
  queues: PRODUCT_QUEUES,
  size: 128,
  connections: 1,
  inflight: 64,
}
/** A consumer is measured over CONSUMED messages, after the SKIPPED ones that cover its start. */
const SKIPPED = 50_000
const CONSUMED = 400_000

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  if (!options.candidates.includes('apogee')) return ONLY_APOGEE
  await using cleanup = new AsyncDisposableStack()
  const names = new Map<ClientProcess, string>()
  for (const name of ['apogee', AGED]) {
    const folder = join(options.folder, name === AGED ? 'aged' : 'new')
    const storePathRootDir = join(folder, 'apogee', 'store')
    if (name === AGED) await writeAgedStore({ storePathRootDir }, AGE, nodeEnv())
    const products = cleanup.adopt(new Products({ ...options, folder }), (all) => all.end())
    const client = (await products.apogee())('singles')
    const backlog = { ...LOAD, warmup: 0, bytes: (SKIPPED + CONSUMED) * LOAD.size }
    await runLoad('send-load', client.server, backlog, options)
    await client.run('consume', 'warm_up', SKIPPED, CONSUMED)
    names.set(client, name)
  }
  const consume = async (client: ClientProcess, round: number): Promise<void> => {
    const figures = await client.run('consume', `round_${round}`, SKIPPED, CONSUMED)
    samples.add(names.get(client)!, 'consume', round, figures)
  }
  await interleave([...names.keys()], options.rounds, consume, 0)
  const servers = Array.from(names, ([{ server }, name]) => singleServer(server, name))
  await compareSends(servers, { ...LOAD, shape: 'send' }, options, samples)
  const rows = ['send', 'consume'].map((shape) => {
    const rate = (name: string): number | null => samples.median(name, shape, 'perSecond')
    const measure = `${shape} throughput of an aged store against a new one`
    const goal = { measure, unit: '/s', atLeast: 0.9, aim: 0.97, better: 'higher' } as const
    return rowOf(goal, rate(AGED), rate('apogee'))
  })
  const notes = await Promise.all(
    Array.from(names, ([{ server }, name]) => describeAge(name, server.address)),
  )
  return { rows, notes }
}

async function describeAge(name: string, address: string): Promise<string> {
  const client = await RawClient.connect(address)
  const offset = await client.maxOffset(PRODUCT_TOPIC, 0)
  client.close()
  return `${name}: queue 0 ended at offset ${offset}`
}

export const aged: Scenario = {
  name: 'aged',
  summary: 'sends and consumption at queue offset 2^32 and log offset 2^40, against a new store',
  run,
}

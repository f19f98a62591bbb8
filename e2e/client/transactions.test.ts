// Runs 10,000 transactions with all outcomes, while the producer and the broker are killed. Consumers get every
// committed message, and never one that was rolled back. The seed decides the times of the kills.

import { deepEqual, ok } from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { randomSeed, runCount } from '@apogee/base/testing'
import type { ClientProgram } from '../harness/client-program.ts'
import { Cluster } from '../harness/cluster.ts'
import { startApogeeClient } from '../harness/other-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { GroupMembers } from './group-members.ts'
import { planOf } from './outcomes.ts'

const COUNT = runCount({ quick: 10_000 })
const SEED = randomSeed()
const TOPIC = 'Transactions'
const BATCHES = 10
const SETTLE_LIMIT_MS = 90_000
/** The broker asks about open transactions every second. When no message has come for this time, no more will. */
const QUIET_MS = 5000

const FAST_CHECKS = {
  transactionCheckInterval: 1000,
  transactionTimeOut: 1000,
  // The producer can be away for longer than 15 checks, after which the broker would drop the transaction.
  transactionCheckMax: 1000,
}

class Transactions {
  /** Bodies of the half messages that the broker has stored. */
  readonly halves = new Set<string>()
  private readonly masters: Cluster
  private readonly dir: string
  private program: ClientProgram | null = null
  private starts = 0
  private finished = 0

  constructor(masters: Cluster, dir: string) {
    this.masters = masters
    this.dir = dir
  }

  async start(first: number, count: number): Promise<void> {
    const name = `transactions-${this.starts++}`
    this.program ??= this.listen(await startApogeeClient(this.masters.namesrvAddr, this.dir, name))
    const args = { name, instance: name, topic: TOPIC, producerGroup: 'tx_group', first, count }
    await this.program.run('start-transactions', args)
  }

  async waitUntilFinished(batches: number, limitMs: number): Promise<void> {
    const until = Date.now() + limitMs
    while (this.finished < batches && Date.now() < until) await sleep(50)
  }

  async waitForHalves(count: number, limitMs: number): Promise<void> {
    const until = Date.now() + limitMs
    while (this.halves.size < count && Date.now() < until) await sleep(2)
  }

  get batchesFinished(): number {
    return this.finished
  }

  async kill(): Promise<void> {
    const program = this.program
    this.program = null
    await program?.kill()
  }

  private listen(program: ClientProgram): ClientProgram {
    program.onLine((line) => {
      if (line.startsWith('{"half"')) this.halves.add((JSON.parse(line) as { half: string }).half)
      if (line.startsWith('{"finished"')) this.finished++
    })
    return program
  }
}

describe(`transactions under kills, seed ${SEED}`, () => {
  const dir = temporaryFolder('transactions')
  let masters: Cluster
  let members: GroupMembers
  let transactions: Transactions

  before(async () => {
    masters = await Cluster.start({ dir, topology: 'masters', conf: FAST_CHECKS })
    await masters.createTopic(TOPIC, 8)
    const { namesrvAddr } = masters
    const options = { namesrvAddr, topic: TOPIC, group: 'tx_readers', orderly: false, dir }
    members = new GroupMembers(options)
    transactions = new Transactions(masters, dir)
    await members.join('apogee')
  })
  after(async () => {
    await transactions.kill()
    await members.killAll()
    await masters.kill()
  })

  test(`${COUNT} transactions: committed ones are seen, rolled back ones never`, async (t) => {
    const prng = new Prng(SEED)
    const [broker] = masters.nodes
    const size = Math.ceil(COUNT / BATCHES)
    for (let batch = 0; batch < BATCHES; batch++) {
      const before = transactions.batchesFinished
      // A kill comes when between a fifth and a half of the batch is stored.
      const killAt = transactions.halves.size + size * (0.2 + prng.below(300) / 1000)
      await transactions.start(batch * size, size)
      if (batch % 3 === 1) {
        await transactions.waitForHalves(killAt, 60_000)
        await transactions.kill()
      } else if (batch % 3 === 2) {
        await transactions.waitForHalves(killAt, 60_000)
        await broker?.kill()
        await broker?.start()
        await transactions.waitUntilFinished(before + 1, 60_000)
      } else await transactions.waitUntilFinished(before + 1, 60_000)
    }
    // The broker can ask about open transactions only while a producer of the group is connected.
    await transactions.start(COUNT, 1)
    const committed = [...transactions.halves].filter((body) => planOf(body).checked === 'commit')
    const seen = (): Set<string> => new Set(members.deliveries.map(({ body }) => body))
    const until = Date.now() + SETTLE_LIMIT_MS
    const missing = (): string[] => committed.filter((body) => !seen().has(body))
    while (missing().length > 0 && Date.now() < until) await sleep(200)
    for (let count = -1; count !== members.deliveries.length; ) {
      count = members.deliveries.length
      await sleep(QUIET_MS)
    }
    const bodies = members.deliveries.map(({ body }) => body)
    const rolledBack = bodies.filter((body) => planOf(body).checked === 'rollback')
    t.diagnostic(
      `${transactions.halves.size} halves known, ${committed.length} of them committed, ${bodies.length} deliveries of ${seen().size} messages`,
    )
    deepEqual(missing(), [])
    deepEqual(rolledBack, [])
    ok(transactions.halves.size > COUNT / 2, 'the kills left too few transactions')
  })
})

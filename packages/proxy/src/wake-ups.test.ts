// The budgets of docs/internals/adr/0024-wake-ups.md. They include periodic work, and cover all members.
import { deepEqual, equal } from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { brokerHost, isLeader, pullRequest, sendRequest } from '@apogee/broker/testing'
import { countPorts, type PortCounts } from '@apogee/env/testing'
import {
  encodeHeader,
  RequestCode,
  ResponseCode,
  UpdateConsumerOffsetRequestHeader,
} from '@apogee/protocol'
import type { ClientRequest, Response } from '@apogee/remoting'
import { ProxyWorld, received } from './testing/proxy-world.ts'

const QUEUES = 8
const TOPIC = { topic: 'orders', consumerGroup: 'billing' }
const AT_100_A_SECOND = { steps: 400, stepMs: 10 }
const IDLE = { steps: 10, stepMs: 1000 }

class Site extends ProxyWorld {
  private readonly counts = countPorts([1, 2, 3].map((id) => this.world.host(brokerHost(id))))
  override watchesDisk = true
  private master = 1
  private messages = 0

  static async open(topology: 'master' | 'raft'): Promise<Site> {
    const site = await new Site(1).start({}, {}, topology === 'raft' ? 0 : 1)
    if (topology === 'raft') site.master = (await site.addRaftGroup()).findIndex(isLeader) + 1
    await site.createTopic(TOPIC.topic, '', QUEUES)
    return site
  }

  /** Runs the steps once to warm up, and then compares the counts of an average step with the budget. */
  async assertBudget(
    t: TestContext,
    { steps, stepMs }: typeof IDLE,
    step: () => Promise<void>,
    budget: PortCounts,
  ): Promise<void> {
    const { counts } = this
    const startMs = this.nowMs
    let before = counts
    for (let i = 0; i < 2 * steps; i++) {
      if (i === steps) before = { ...counts }
      await step()
      await this.pass(Math.max(0, startMs + (i + 1) * stepMs - this.nowMs))
    }
    const names = Object.keys(budget) as (keyof PortCounts)[]
    const used = names.map((name) => [name, (counts[name] - before[name]) / steps] as const)
    t.diagnostic(JSON.stringify(Object.fromEntries(used)))
    const exceeded = used.filter(([name, count]) => count > budget[name])
    deepEqual(exceeded, [])
  }

  readonly sendAndPull = async (): Promise<void> => {
    const queueId = this.messages % QUEUES
    const queueOffset = Math.floor(this.messages++ / QUEUES)
    const pulled = this.request(pullRequest({ ...TOPIC, queueId, queueOffset, suspendMs: 5000 }))
    const sent = this.request(sendRequest({ topic: TOPIC.topic, queueId }, 'paid'))
    for (const { code } of await this.settle(Promise.all([pulled, sent])))
      equal(code, ResponseCode.SUCCESS)
  }

  readonly sendAndReceive = async (): Promise<void> => {
    const { consumerGroup, topic } = TOPIC
    const call = this.receiving(topic, consumerGroup)
    await this.pass(this.messages === 0 ? 100 : 1)
    await this.send(topic, { queueId: this.messages++ % QUEUES })
    const { messages } = received(await this.ended(call))
    equal(messages.length, 1)
    await this.ack(topic, consumerGroup, ...messages)
  }

  /** An idle consumer keeps committing its offset. */
  readonly repeatOffset = async (): Promise<void> => {
    if (this.messages === 0) await this.sendAndPull()
    const header = { ...TOPIC, queueId: 0, commitOffset: 1 }
    const fields = encodeHeader(UpdateConsumerOffsetRequestHeader, header)
    const request = this.request({ code: RequestCode.UPDATE_CONSUMER_OFFSET, fields })
    equal((await this.settle(request)).code, ResponseCode.SUCCESS)
  }

  private request({ body, code, fields }: ClientRequest): Promise<Response> {
    return this.requestBroker(code, new Map(fields), body ?? undefined, this.master)
  }
}

test('a lone message costs a master one disk write and two responses', async (t) => {
  const site = await Site.open('master')
  await site.assertBudget(t, AT_100_A_SECOND, site.sendAndPull, {
    timers: 0.3,
    turns: 0.02,
    handOffs: 1.05,
    fileUpdates: 0.06,
    socketWrites: 2.05,
    peerFrames: 0,
  })
})

test('a lone message costs a Raft group one append and one response for each follower', async (t) => {
  const site = await Site.open('raft')
  await site.assertBudget(t, AT_100_A_SECOND, site.sendAndPull, {
    timers: 1,
    turns: 1.05,
    handOffs: 6.1,
    fileUpdates: 0.2,
    socketWrites: 2.05,
    peerFrames: 4.3,
  })
})

test('a lone gRPC message costs a master two disk writes and three responses', async (t) => {
  const site = await Site.open('master')
  await site.assertBudget(t, AT_100_A_SECOND, site.sendAndReceive, {
    timers: 0.45,
    turns: 0.1,
    handOffs: 2.15,
    fileUpdates: 0.06,
    socketWrites: 3.05,
    peerFrames: 0,
  })
})

test('an idle master writes no file, and wakes a few times a second', async (t) => {
  const site = await Site.open('master')
  await site.assertBudget(t, IDLE, site.repeatOffset, {
    timers: 9,
    turns: 0.5,
    handOffs: 0,
    fileUpdates: 0,
    socketWrites: 2.5,
    peerFrames: 0,
  })
})

test('an idle Raft group only exchanges heartbeats and probes its disks', async (t) => {
  const site = await Site.open('raft')
  await site.assertBudget(t, IDLE, site.repeatOffset, {
    timers: 38,
    turns: 1.5,
    handOffs: 0,
    fileUpdates: 3,
    socketWrites: 5,
    peerFrames: 52,
  })
})

// A store changes its owner while messages wait for their delivery time: each comes once, at its time, from whichever
// broker has the store by then. Apache's broker writes long ones anew all the time here, and none of them may come twice.
// EXCHANGE_SELF_CHECK=1 lets Apache alone pass the store on, which proves the test.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { assertBound } from '@apogee/base/testing'
import { startApache } from '../harness/apache.ts'
import { startApogee } from '../harness/apogee.ts'
import { freePorts, temporaryFolder } from '../harness/processes.ts'
import { createTopic, RawClient } from '../harness/raw-client.ts'
import { readQueue } from '../harness/read-queue.ts'
import type { Ports, TargetKind } from '../harness/target.ts'
import { chains } from './chains.ts'

const brokerConf = {
  // Apache's broker writes a message anew when it has waited for so many seconds.
  timerRollWindowSlot: 8,
  mappedFileSizeTimerLog: 1 << 20,
}
const topic = 'TimersInTurn'
const CODES = { send: 310, recall: 370 } as const
/** Apache's broker takes its time: the list of a second is read after that second, and the queue every 100 ms. */
const LATE_MS = 12_000
const WAIT_MS = 90_000
/**
 * Delays in seconds: over before the next owner, while nobody or the next owner has the store, and in the last phase. Only
 * the first owner needs the longest one, which outlasts both changes.
 */
const DELAYS = [1, 8, 20, 45, 70]

/** The sent messages by body, with the time at which each is due, or null when it was recalled. */
type Sent = Map<string, number | null>

class Owner {
  private readonly client: RawClient
  private readonly phase: number
  private readonly sent: Sent

  constructor(client: RawClient, phase: number, sent: Sent) {
    this.client = client
    this.phase = phase
    this.sent = sent
  }

  async write(): Promise<void> {
    for (const delaySec of this.phase === 0 ? DELAYS : DELAYS.slice(0, -1)) {
      await this.send(`delay-${delaySec}`, ['TIMER_DELAY_SEC', String(delaySec)], delaySec)
      const deliverMs = String(Date.now() + delaySec * 1000)
      await this.send(`time-${delaySec}`, ['TIMER_DELIVER_MS', deliverMs], delaySec)
    }
    for (const delaySec of [20, 45]) {
      const delay = ['TIMER_DELAY_SEC', String(delaySec)] as const
      const { body, recallHandle } = await this.send(`gone-${delaySec}`, delay, delaySec)
      const header = { producerGroup: 'p', topic, recallHandle }
      const { code, remark } = await this.client.request(CODES.recall, header)
      equal(code, 0, `recall of ${body}: ${remark}`)
      this.sent.set(body, null)
    }
  }

  /** Everything that is due is there once, and nothing else. */
  async check(): Promise<void> {
    const { sent } = this
    const asked = Date.now()
    const wanted = [...sent].filter(([, dueMs]) => dueMs !== null && dueMs < asked)
    for (;;) {
      const found = await readQueue(this.client, { group: 'g', topic, queueId: 0 })
      const offsets = found.map(({ queueOffset }) => queueOffset)
      deepEqual(offsets, [...found.keys()], 'the queue has no holes')
      const bodies = found.map(({ body }) => body.toString())
      const missing = wanted.filter(([body]) => !bodies.includes(body))
      if (missing.length > 0 && Date.now() < asked + WAIT_MS) {
        await sleep(200)
        continue
      }
      deepEqual(missing, [], 'missing')
      const waitedMs = Date.now() - asked
      assertBound(waitedMs < LATE_MS, `the due messages arrived after ${waitedMs} ms`)
      const twice = bodies.filter((body, i) => bodies.indexOf(body) !== i)
      deepEqual(twice, [], 'more than once')
      for (const { body, storeTimestamp } of found) {
        const text = body.toString()
        const dueMs = sent.get(text)
        ok(typeof dueMs === 'number', `${text} was recalled`)
        ok(storeTimestamp >= dueMs, `${text} came ${dueMs - storeTimestamp} ms too early`)
      }
      return
    }
  }

  private async send(
    name: string,
    [key, value]: readonly [string, string],
    delaySec: number,
  ): Promise<{ body: string; recallHandle: string }> {
    const body = `${this.phase}-${name}`
    const properties = `UNIQ_KEY\u0001${body.padStart(32, '0')}\u0002${key}\u0001${value}\u0002`
    const names = { a: 'p', b: topic, c: 'TBW102', d: 4, e: 0, f: 0, g: Date.now(), h: 0 }
    const rest = { i: properties, j: 0, k: false, l: 0, m: false }
    const dueMs = key === 'TIMER_DELIVER_MS' ? Number(value) : Date.now() + delaySec * 1000
    const frame = await this.client.request(CODES.send, { ...names, ...rest }, Buffer.from(body))
    equal(frame.code, 0, `send of ${body}: ${frame.remark}`)
    this.sent.set(body, dueMs)
    return { body, recallHandle: frame.fields['recallHandle'] ?? '' }
  }
}

async function runPhase(
  kind: TargetKind,
  dir: string,
  ports: Ports,
  phase: number,
  sent: Sent,
): Promise<void> {
  const target = await (kind === 'apache' ? startApache : startApogee)({ dir, ports, brokerConf })
  try {
    if (phase === 0) await createTopic(target.brokerAddr, topic, 1)
    const client = await RawClient.connect(target.brokerAddr)
    const owner = new Owner(client, phase, sent)
    if (phase > 0) await owner.check()
    if (phase < 2) await owner.write()
    const lastMs = Math.max(...[...sent.values()].map((dueMs) => dueMs ?? 0))
    await sleep(phase < 2 ? 6000 : Math.max(0, lastMs + 1000 - Date.now()))
    await owner.check()
    client.close()
  } catch (error) {
    await target.kill()
    throw error
  }
  await target.stop()
}

describe('messages that wait while the store changes its owner', { concurrency: 2 }, () => {
  for (const chain of chains) {
    test(chain.join(' -> '), { timeout: 600_000 }, async () => {
      const dir = temporaryFolder('timers')
      const ports = { namesrv: await freePorts(1), broker: (await freePorts(4)) + 2 }
      const sent: Sent = new Map()
      for (const [phase, kind] of chain.entries()) await runPhase(kind, dir, ports, phase, sent)
    })
  }
})

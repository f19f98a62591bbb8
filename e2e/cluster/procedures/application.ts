// A Java producer and a Java push consumer on their default settings, which keep running while an operator follows a
// procedure of the manual.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { rocketmqVersions } from '../../harness/builds.ts'
import type { ClientProgram, CommandArguments } from '../../harness/client-program.ts'
import { startJavaClient } from '../../harness/java-client.ts'
import { temporaryFolder } from '../../harness/processes.ts'
import { requireSendOk, Traffic } from '../../harness/traffic.ts'
import { until } from '../../harness/until.ts'
import { type CommandTarget, runAt, TOPIC, WAIT_MS } from '../witness-steps.ts'

export const GROUP = 'billing'

/** A client can need its route refresh, its heartbeat and its rebalance in turn, which take up to 80 s together. */
const CLIENT_WAIT_MS = 120_000
/** Enough consecutive sends to reach every queue several times. */
const SOME_SENDS = 24
const STEADY = { pauseMs: 40, failurePauseMs: 250 }
/** A few hundred messages per second. */
const FAST = { inFlight: 4, pauseMs: 5, failurePauseMs: 250 }

export interface Acknowledged {
  readonly id: number
  readonly body: string
  readonly brokerName: string
  readonly logOffset: number
}

type Selection = (message: Acknowledged) => boolean

/** Starts a JVM that several applications can share. */
export function startJvm(): Promise<ClientProgram> {
  const dir = temporaryFolder('procedures-java')
  // The client would log several stack traces for each failed send.
  const logConfiguration = join(import.meta.dirname, '../../combinations/no-log.xml')
  const version = rocketmqVersions.current
  return startJavaClient({ version, namesrvAddr: '', dir, logConfiguration })
}

export class Application {
  private readonly jvm: ClientProgram
  private readonly target: CommandTarget
  private readonly traffic = new Traffic<Acknowledged>()
  private readonly delivered = new Set<string>()
  /** The messages that have left the commit log, as earlier procedures allowed. */
  private readonly gone = new Set<Acknowledged>()
  /** The number of acknowledgements that earlier procedures have reported. */
  private reported = 0
  private duplicates = 0
  private deliveredMs = 0
  private longestPauseMs = 0
  private isLosable: Selection | null = null
  private isDeletable: Selection | null = null

  constructor(jvm: ClientProgram, target: CommandTarget) {
    this.jvm = jvm
    this.target = target
  }

  /** The topic must exist. */
  async start(): Promise<void> {
    const name = this.target.namesrvAddr
    this.jvm.onLine((line) => {
      if (line.startsWith(`{"got":"${name}"`)) this.deliver(JSON.parse(line) as { body: string })
    })
    const consumer = { name, group: GROUP, from: 'LAST', stream: true }
    let attempts = 0
    // On a busy machine, the first route query can exceed the default timeout, which fails the start.
    await until('the consumer starts', CLIENT_WAIT_MS, async () => {
      const settings = this.settings(`consumer${attempts++}`)
      await this.jvm.run('start-consumer', { ...settings, ...consumer })
      return true
    })
    this.deliveredMs = performance.now()
    this.traffic.start((id) => this.send(id), STEADY)
    await this.catchUp()
  }

  async stop(): Promise<void> {
    await this.traffic.stop()
  }

  /**
   * Runs the steps, and checks that every acknowledged message is consumed and still stored, except for the losses that
   * the steps declare. `name` begins with the page and the heading's anchor; see harness/procedure-headings.test.ts.
   */
  async during(t: TestContext, name: string, steps: () => Promise<void>): Promise<void> {
    const startedMs = performance.now()
    this.longestPauseMs = 0
    try {
      await steps()
      const sent = await this.catchUp()
      const lost = await this.checkLog()
      const seconds = ((performance.now() - startedMs) / 1000).toFixed(1)
      t.diagnostic(`${name}: ${this.report(sent, lost)}; ${seconds} s`)
    } catch (error) {
      throw new Error(`${name}: ${(error as Error).message}`, { cause: error })
    }
  }

  /** Waits for further acknowledgements. */
  async sends(count: number = SOME_SENDS): Promise<void> {
    await this.traffic.waitForAcknowledged(count, CLIENT_WAIT_MS)
  }

  /** Waits for further acknowledgements, and for the delivery of all that must not be lost. Returns all so far. */
  async catchUp(count: number = SOME_SENDS): Promise<Acknowledged[]> {
    await this.sends(count)
    const sent = [...this.traffic.acknowledged]
    let missing = sent.filter((one) => !this.gone.has(one) && !this.isLosable?.(one))
    const isConsumed = (): boolean => {
      missing = missing.filter(({ body }) => !this.delivered.has(body))
      return missing.length === 0
    }
    const state = (): string => `${missing.length} are missing: ${firstBodies(missing).join()}`
    await until('all acknowledged messages are consumed', CLIENT_WAIT_MS, isConsumed, { state })
    return sent
  }

  async atHighRate(steps: () => Promise<void>): Promise<void> {
    let isOver = false
    this.traffic.start((id) => this.send(id), { ...FAST, isClosed: () => isOver })
    try {
      await steps()
    } finally {
      isOver = true
    }
  }

  /** Runs the steps, and lets the procedure lose the messages that are in flight or sent during them. */
  async mayLoseDuring(steps: () => Promise<void>): Promise<void> {
    const earlier = new Set(this.traffic.acknowledged)
    await steps()
    const { attempts } = this.traffic
    this.isLosable = (one) => one.id < attempts && !earlier.has(one)
  }

  /** Lets the procedure remove these messages from the commit log. They must still be consumed. */
  mayDelete(selection: Selection): void {
    this.isDeletable = selection
  }

  /** Returns the acknowledged messages that this procedure has removed from the commit log. */
  async removed(): Promise<Acknowledged[]> {
    const sent = this.traffic.acknowledged.filter((one) => !this.gone.has(one))
    const stored = await storedBodies(this.target)
    return sent.filter(({ body }) => !stored.has(body))
  }

  /** A consumer that keeps up has read a message before it is lost, so its deliveries alone would hide a loss. */
  private async checkLog(): Promise<number> {
    const { isDeletable, isLosable } = this
    let removed: Acknowledged[] = []
    // A damaged message is repaired when it is first read.
    await until('the commit log has all acknowledged messages', WAIT_MS, async () => {
      removed = await this.removed()
      deepEqual(firstBodies(removed.filter((one) => !isLosable?.(one) && !isDeletable?.(one))), [])
      return true
    })
    const isDeclared = isLosable !== null || isDeletable !== null
    ok(!isDeclared || removed.length > 0, 'the steps declare a loss, but cause none')
    for (const one of removed) this.gone.add(one)
    this.isLosable = null
    this.isDeletable = null
    return removed.length
  }

  private report(all: readonly Acknowledged[], removed: number): string {
    const sent = all.slice(this.reported)
    const consumed = sent.filter(({ body }) => this.delivered.has(body)).length
    const counts = [
      `${sent.length} acknowledged`,
      `${consumed} consumed`,
      `${sent.length - consumed} missing`,
      `${this.duplicates} duplicates`,
      `${removed} removed from the log`,
      `no delivery for ${(this.longestPauseMs / 1000).toFixed(1)} s`,
    ]
    this.reported = all.length
    this.duplicates = 0
    return counts.join(', ')
  }

  private deliver({ body }: { body: string }): void {
    if (this.delivered.has(body)) this.duplicates++
    this.delivered.add(body)
    const nowMs = performance.now()
    this.longestPauseMs = Math.max(this.longestPauseMs, nowMs - this.deliveredMs)
    this.deliveredMs = nowMs
  }

  private async send(id: number): Promise<Acknowledged> {
    const { sent } = await this.jvm.run('send', { ...this.settings('producer'), prefix: `m${id}` })
    const { body, brokerName, offsetMsgId } = requireSendOk(sent[0])
    return { id, body, brokerName, logOffset: Number.parseInt(offsetMsgId.slice(-16), 16) }
  }

  /** Each client has its own instance, and so its own connections and routes, as in a separate process. */
  private settings(client: string): CommandArguments {
    const { namesrvAddr: namesrv, options } = this.target
    const instance = `${client}-${namesrv.split(':').at(-1)}`
    return { ...options.keys, defaults: true, namesrv, instance, topic: TOPIC }
  }
}

export async function storedBodies(target: CommandTarget): Promise<Set<string>> {
  const line = `tail ${TOPIC} --from first --no-follow --format {{body}}`
  let bodies: string[] = []
  await until('the topic is read', WAIT_MS, async () => {
    const { code, err, out } = await runAt(target, line)
    equal(code, 0, err)
    bodies = out.split('\n')
    return true
  })
  return new Set(bodies)
}

function firstBodies(messages: readonly Acknowledged[]): string[] {
  return messages.slice(0, 10).map(({ body }) => body)
}

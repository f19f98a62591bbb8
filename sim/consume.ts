import type { Prng } from '@apogee/base'
import type { PoppedMessage, ReceivedMessage, RocketMQ } from '@apogee/client'
import type { Clock } from '@apogee/env'
import { pause, startClient } from './clients.ts'
import { type Cluster, consumerHost } from './cluster.ts'
import { GROUPS, nameOf, TOPIC } from './names.ts'
import type { ReceiveMode } from './plan.ts'
import type { Holding } from './pop-truth.ts'
import { placeOf, type Truth } from './truth.ts'

const SUBSCRIPTION = { subscriptions: { [TOPIC]: '*' }, from: 'first' } as const
const INVISIBLE_MS = 2000
/** The shortest invisible time that consumers with `mode: 'pop'` can have. */
const INVISIBLE_MIN_MS = 5000
/** How long the group `popped` waits for messages. Short, so that it is well known when they became invisible. */
const WAIT_MS = 300
const BATCH_MAX = 8

interface ConsumerPlan {
  readonly place: number
  readonly prng: Prng
  /** How the group `any` receives. */
  readonly mode: ReceiveMode
  /** Whether the other groups receive by POP, too. */
  readonly hasPop: boolean
  /** True when the faults are over: from then on, consumers acknowledge whatever they get. */
  readonly isCalm: () => boolean
}

/** Starts one consumer in each group. */
export async function consume(cluster: Cluster, truth: Truth, plan: ConsumerPlan): Promise<void> {
  const { hasPop, mode, place, prng } = plan
  const { clock, mq } = startClient(cluster, consumerHost(place))
  const any = await mq.consumer({ ...SUBSCRIPTION, ...modeOptions(mode), group: GROUPS.any })
  await any.run(async (message: ReceivedMessage) => {
    // Some messages take longer. When the consumer is killed during that time, the message does not count as consumed.
    const tookMs = prng.chance(0.2) ? prng.below(400) : 0
    if (tookMs > 0) await pause(clock, tookMs)
    if (prng.chance(0.01)) throw new Error('not now')
    truth.checkReceived(GROUPS.any, message)
  })
  const ordered = modeOptions(hasPop ? 'pop' : 'pull')
  const keys = await mq.consumer({ ...SUBSCRIPTION, ...ordered, group: GROUPS.keys })
  await keys.runOrdered((message: ReceivedMessage) => truth.checkReceived(GROUPS.keys, message))
  const told = (what: string): void => cluster.trace.add(`c${place + 11}`, what)
  if (hasPop) await receive(mq, { clock, truth, told }, plan)
}

function modeOptions(mode: ReceiveMode): { mode?: 'pop'; invisibleMs?: number } {
  return mode === 'pop' ? { mode, invisibleMs: INVISIBLE_MIN_MS } : {}
}

/** The parts of the simulated world that a consumer uses for each message. */
interface World {
  readonly clock: Clock
  readonly truth: Truth
  /** Adds a line to the history. */
  readonly told: (what: string) => void
}

/** Receives some messages after the others until the machine is killed. */
async function receive(mq: RocketMQ, world: World, plan: ConsumerPlan): Promise<void> {
  const { clock, told, truth } = world
  const consumer = await mq.simpleConsumer({ ...SUBSCRIPTION, group: GROUPS.popped })
  for (;;) {
    const times = { askedMs: clock.monotonicMs(), invisibleMs: INVISIBLE_MS }
    try {
      const messages = await consumer.receive({ ...times, max: BATCH_MAX, waitMs: WAIT_MS })
      for (const message of messages) {
        told(`popped ${nameOf(message.body)} ${message.queue.topic} ${placeOf(message)}`)
        const holding = truth.checkPopped(message, times)
        if (holding !== null) void treat(message, holding, world, plan)
      }
    } catch {
      // No broker answers.
      await pause(clock, WAIT_MS)
    }
  }
}

/** Acknowledges most messages. Forgets some, takes too long for others, and keeps some invisible for longer. */
async function treat(
  message: PoppedMessage,
  holding: Holding,
  { clock, told, truth }: World,
  { isCalm, prng }: ConsumerPlan,
): Promise<void> {
  const kind = isCalm() ? 9 : prng.below(10)
  try {
    if (kind === 0) return
    await pause(clock, prng.below(isCalm() ? 10 : 600))
    if (kind === 1) {
      const times = { askedMs: clock.monotonicMs(), invisibleMs: INVISIBLE_MS }
      holding.isDoubtful = true
      await message.extend(INVISIBLE_MS)
      holding.isDoubtful = false
      truth.pop.recordExtension(holding, times)
      await pause(clock, INVISIBLE_MS / 2)
    }
    if (kind === 2) {
      // By then the message is visible again, so this does not count.
      await pause(clock, INVISIBLE_MS)
      return await message.ack()
    }
    const mastership = truth.masterships.of(holding.brokerName)
    truth.recordConsumed(GROUPS.popped, holding.body)
    await message.ack()
    truth.pop.recordAck(holding, mastership)
    told(`acknowledged ${holding.body}`)
  } catch (error) {
    told(`did not acknowledge ${holding.body}: ${(error as { code?: string }).code}`)
  }
}

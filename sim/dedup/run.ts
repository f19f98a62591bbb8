// Plays the cluster simulator's faults against producers that repeat their sends.
import { Prng } from '@apogee/base'
import { sleep } from '@apogee/env'
import { Cluster } from '../cluster.ts'
import { Faults } from '../faults.ts'
import { breachOf, countKinds, type Outcome } from '../outcome.ts'
import type { Plan } from '../plan.ts'
import { Truth } from '../truth.ts'
import { RepeatingProducer } from './repeating-producer.ts'

export async function runPlan(plan: Plan, onLine?: (line: string) => void): Promise<Outcome> {
  const cluster = new Cluster(plan, { recallMessageEnable: true })
  cluster.trace.onLine = onLine ?? null
  const { clock } = cluster.world
  const faults = new Faults(cluster, plan, new Truth(cluster.wallClocks, []))
  const prng = new Prng(plan.seed)
  const producers = [1, 2, 3].map((place) => new RepeatingProducer(cluster, place, prng.fork()))
  let deliveries = 0
  const play = async (): Promise<void> => {
    cluster.start(producers.map(({ requests }) => requests.topic))
    for (const producer of producers) await producer.createTopic()
    for (const one of plan.faults)
      clock.after(one.atMs, () => clock.after(one.forMs, faults.begin(one)))
    const endMs =
      clock.monotonicMs() + Math.max(0, ...plan.faults.map((one) => one.atMs + one.forMs))
    const work = async (producer: RepeatingProducer): Promise<void> => {
      while (clock.monotonicMs() < endMs) {
        await producer.step()
        await sleep(clock, prng.below(100))
      }
      const count = await producer.judge()
      deliveries += count
    }
    await Promise.all(producers.map(work))
  }
  const breach = await breachOf(cluster, play())
  const counts = { ...countKinds(faults.begun), deliveries }
  return { breach, hash: cluster.trace.digest(), counts }
}

// Brokers that delete whatever they may, with nearly full disks and failovers, while clients leave references in the
// log.
import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import { popRetryTopicV2Of, ResponseCode } from '@apogee/protocol'
import { STARTING } from './broker-retention.ts'
import type { Popped } from './testing/pop.ts'
import { RetentionScene, type Shape } from './testing/retention-scene.ts'
import type { Prepared } from './testing/transactions.ts'

const SEEDS = seeds({ quick: 2, long: 15 })
const SHAPES: readonly Shape[] = ['group', 'single', 'pair']
const STEPS = 40
const POP_TOPICS = ['orders', popRetryTopicV2Of('orders', 'g')]

class RetentionHistory {
  /** The messages that must still be delivered, or acknowledged. */
  readonly owed = new Set<string>()
  readonly rolledBack = new Set<string>()
  readonly scene: RetentionScene
  private readonly prng: Prng
  private readonly halves: Prepared[] = []
  private readonly received: Popped[] = []
  private readTo = 0

  constructor(seed: number) {
    this.prng = new Prng(seed)
    this.scene = new RetentionScene(SHAPES[seed % SHAPES.length]!, seed)
  }

  async step(name: string): Promise<void> {
    const { prng, scene } = this
    const kind = prng.below(12)
    if (kind < 4) await this.send(kind, name)
    else if (kind === 4) await this.decide(prng.below(3) > 0)
    else if (kind === 5) await this.prolong()
    else if (kind < 9) await scene.fill(1 + prng.below(2))
    else if (kind === 9) await scene.failOver()
    else {
      const node = scene.nodes[prng.below(scene.nodes.length)]!
      scene.retain(node, { fullRatio: kind === 10 ? 0 : 0.9 })
    }
    await this.pass(prng.below(2500), false)
  }

  async finish(): Promise<void> {
    while (this.halves.length > 0) await this.decide(true)
    for (let i = 0; i < 40 && this.owed.size > 0; i++) await this.pass(2000, true)
  }

  private async send(kind: number, name: string): Promise<void> {
    const { scene } = this
    await scene.untilSame()
    if (kind === 0) {
      const half = await scene.prepare(name)
      if (half !== null) this.halves.push(half)
      return
    }
    const { code } =
      kind === 1
        ? await scene.cluster.send(scene.master, 'orders', name)
        : await scene.send(name, kind === 2 ? ['DELAY', '2'] : ['TIMER_DELAY_SEC', '45'])
    if (code === ResponseCode.SUCCESS) this.owed.add(name)
  }

  private async decide(isCommit: boolean): Promise<void> {
    const half = this.halves.shift()
    if (half === undefined) return
    ;(isCommit ? this.owed : this.rolledBack).add(half.id)
    // A handover can be under way, so the producer repeats its decision.
    for (let i = 0; i < 3; i++) {
      await this.scene.untilSame()
      if ((await this.scene.end(half, isCommit)).code === ResponseCode.SUCCESS) return
      await this.scene.cluster.pass(1000)
    }
  }

  private async prolong(): Promise<void> {
    const popped = this.received.pop()
    if (popped !== undefined) await this.scene.consumer.change(popped, 40_000)
  }

  private async pass(ms: number, acknowledges: boolean): Promise<void> {
    const { scene } = this
    this.clean()
    await scene.cluster.pass(ms)
    await scene.untilSame()
    for (const text of await scene.cluster.texts(scene.master, 'due', this.readTo)) {
      ok(!this.rolledBack.has(text), `${text} was rolled back`)
      this.owed.delete(text)
      this.readTo++
    }
    for (const popped of await scene.consumer.pop({ invisibleTime: 25_000 })) {
      if (!acknowledges) this.received.push(popped)
      else if (this.owed.delete(popped.text)) await scene.consumer.ack(popped)
    }
    await scene.untilSame()
  }

  /** Ordinary messages are not referenced, so the test itself keeps those that it has not read yet. */
  private clean(): void {
    for (const node of this.scene.nodes) {
      const { logUsers, offsets, store } = node.services
      const unread = (): number[] => [
        store.positionOf('due', 0, this.readTo),
        ...POP_TOPICS.map((one) => store.positionOf(one, 0, offsets.queryOffset('g', one, 0))),
      ]
      store.releaseBy((end, isNeeded) =>
        Math.min(...unread()) < end ? STARTING : logUsers.find(end, isNeeded),
      )
      this.scene.force(node)
    }
  }
}

for (const seed of SEEDS) {
  test(`no deletion loses a message that a service owes, APOGEE_SEED=${seed}`, async () => {
    const history = new RetentionHistory(seed)
    const scene = await history.scene.start()
    await scene.fill(2)
    for (let i = 0; i < STEPS; i++) await history.step(`m${i}`)
    await history.finish()
    deepEqual([...history.owed], [])
    ok(scene.master.services.store.minPhysicalOffset > 0, 'files were deleted')
    await scene.stop()
  })
}

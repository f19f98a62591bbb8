import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import type { MessageExt } from '@apogee/protocol'
import { dledgerEntry } from '../testing/dledger-store.ts'
import { ROOT } from '../testing/store-fixture.ts'
import { FILE_SIZE, Member } from './member.fixture.ts'

const TOPICS = ['A', 'B', 'C', 'D']

/** A leader and a follower, which keeps the queues of deleted topics. */
class History {
  readonly members: [leader: Member, follower: Member]
  private readonly prng: Prng
  private kept: MessageExt[] = []

  constructor(seed: number) {
    this.prng = new Prng(seed)
    this.members = [new Member(seed, 'n0', seed % 2), new Member(seed + 1000, 'n1', seed % 2)]
    this.send(60)
  }

  send(count: number): void {
    const { members, prng } = this
    const { old } = members[0]
    const topic = TOPICS[prng.below(TOPICS.length)]!
    for (let i = 0; i < count; i++) {
      const message = old.add({
        topic,
        queueId: prng.chance(0.1) ? 1 : 0,
        properties: new Map([['UNIQ_KEY', `key-${old.messages.length}`]]),
        body: Buffer.alloc(1 + prng.below(200), 'x'),
        preparedTransactionOffset: old.messages.at(-40)?.physicalOffset ?? 0,
      })
      members[1].old.replicate(message)
      this.kept.push(message)
    }
    for (const member of members) member.old.commit(old.index - prng.below(Math.min(4, count)))
  }

  async step(): Promise<void> {
    const { members, prng } = this
    const member = members[prng.below(2)]!
    const steps: (() => unknown)[] = [
      () => this.send(1 + prng.below(70)),
      () => this.send(1 + prng.below(70)),
      () => member.expire(),
      () => this.deleteTopic(TOPICS[prng.below(TOPICS.length)]!),
      () => this.loseTail(member),
      () => member.ahead({ progress: () => prng.chance(0.3) && member.expire() }),
      () => member.crashAt(prng.below(200), { isAhead: true }),
    ]
    await steps[prng.below(steps.length)]!()
  }

  /** The queues of the leader, as they look on a member. */
  expected({ min }: Member): Record<string, string[]> {
    const queues = Map.groupBy(this.kept, ({ queueId, topic }) => `${topic}/${queueId}`)
    const rows = [...queues].map(([name, all]): [string, string[]] => {
      const live = all.filter(({ physicalOffset }) => physicalOffset >= min)
      const lines = live.map((one) => `${one.queueOffset} ${one.properties.get('UNIQ_KEY')} 1`)
      return [name, [`${all.length - live.length}-${all.length}`, ...lines]]
    })
    return Object.fromEntries(rows)
  }

  private deleteTopic(topic: string): void {
    this.members[0].old.deleteTopic(topic)
    this.kept = this.kept.filter((message) => message.topic !== topic)
  }

  /** A run sees an uncommitted entry, which the next leader replaces. */
  private async loseTail(member: Member): Promise<void> {
    const { end, term } = member.old
    const entry = dledgerEntry(end, term, { topic: 'Uncommitted' })
    if ((end % FILE_SIZE) + entry.length + 8 <= FILE_SIZE) member.old.overwrite(end, entry)
    await member.ahead()
    for (const { old } of this.members) old.elect()
  }
}

test('any history of runs, crashes, deletions and retention equals a one-shot conversion, on every member', () =>
  seeds({ quick: 5, long: 60 }).each(async (seed) => {
    const history = new History(seed)
    for (let i = 0; i < 40; i++) await history.step()
    for (const member of history.members) {
      member.old.commit()
      await member.crashAt(member.world.prng.below(250))
      if (!member.isComplete) await member.convert()
      await member.assertEqualsOneShot()
    }
    const [leader, follower] = history.members
    deepEqual(await leader.view(), history.expected(leader))
    const view = await follower.view()
    for (const [name, lines] of Object.entries(history.expected(follower))) {
      if (lines.length > 1) deepEqual(view[name], lines)
    }
    const [first, second] = history.members.map((one) => [...one.files(`${ROOT}/commitlog`)])
    const shared = Math.min(first!.length, second!.length)
    deepEqual(new Map(first!.slice(-shared)), new Map(second!.slice(-shared)))
  }))

test('a crash at any step of the finish keeps the work that was done ahead [full]', async () => {
  for (let step = 0, isReached = true; isReached; step++) {
    const member = new Member(step)
    for (const topic of ['Gone', 'Again', 'Again']) member.old.add({ topic })
    await member.fill(30).ahead()
    const { end } = member.old
    for (const topic of ['Gone', 'Again']) member.old.deleteTopic(topic)
    member.old.add({ topic: 'Again' })
    isReached = await member.fill(25).crashAt(step)
    const converted = member.isComplete ? 0 : (await member.convert()).convertedBytes
    ok(converted <= member.old.end - end, `step ${step}`)
    await member.assertEqualsOneShot()
  }
})

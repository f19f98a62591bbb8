import { type Admin, adminCommands, type Problem, type RecordOutput } from '@apogee/admin'
import { Breach } from '@apogee/base/testing/breach'
import { idOf, nameOf } from './delivery.ts'
import type { Group } from './model/group.ts'
import { type Bounds, isWithin, type Message } from './model/terms.ts'
import type { Scene } from './scene.ts'

const SHOW = adminCommands.find(({ path }) => path?.join(' ') === 'message show')!

interface Track {
  readonly group: string
  readonly trackType: string
  readonly isPassed: boolean
}

/** Compares what `@apogee/admin` shows with the model. */
export class Figures {
  private readonly scene: Scene
  private readonly admin: Admin
  private checks = 0

  constructor(scene: Scene) {
    this.scene = scene
    this.admin = scene.cluster.admin
  }

  /** Checks all groups, one message that waits, and one that is in its topic. */
  async check(): Promise<void> {
    const { model } = this.scene
    const listed = (await whole(this.admin.groups.list())).results
    for (const group of model.groups.values()) {
      const summary = listed.find((one) => one.group === group.name)
      if (group.exists !== (summary !== undefined)) {
        throw new Breach(`group: ${group.name} ${group.exists ? 'is gone' : 'has come back'}`)
      }
      if (summary !== undefined) await this.checkGroup(group, summary.lag)
    }
    const turn = this.checks++
    const waiting = [...model.waiting].filter((one) => model.hasTopicOf(one))
    if (waiting.length > 0) await this.checkWaiting(waiting[turn % waiting.length]!.message)
    const stored = [...model.topics.values()].flatMap((topic) => topic.stored)
    const message = stored[(turn * 7) % stored.length]?.message
    if (stored.filter((one) => one.message === message).length === 1) await this.checkFate(message!)
  }

  async checkDead(group: Group): Promise<void> {
    const { deadLetters } = this.admin
    const letters = await all(deadLetters.read(await whole(deadLetters.select(group.name))))
    group.checkDead(
      letters.map(({ keys, originTopic }) => ({ id: idOf(keys[0]!), topic: originTopic })),
    )
  }

  private async checkGroup(group: Group, listedLag: number | null): Promise<void> {
    const lagBefore = group.lag
    await this.checkDead(group)
    const { totalInflight, totalLag } = await whole(this.admin.groups.lag(group.name))
    compare('lag', group, totalLag, group.lag)
    compare('in-flight', group, totalInflight, group.inFlight)
    if (listedLag === null && group.offsets.size === 0) return
    compare('listed-lag', group, listedLag ?? 0, [group.lag[0], lagBefore[1]])
  }

  private async checkWaiting(message: Message): Promise<void> {
    const { results } = await whole(this.admin.messages.byKey(message.topic, nameOf(message)))
    if (results.some(({ waitsFor }) => waitsFor !== undefined)) return
    throw new Breach(`find: m${message.id} waits, and a search does not show it`)
  }

  private async tracksOf(id: string): Promise<Track[]> {
    const { admin } = this
    const { transport } = admin
    const context = {
      admin,
      transport,
      clock: transport.clock,
      signal: new AbortController().signal,
    }
    const { value } = await (SHOW.run(context, { id }) as Promise<RecordOutput>)
    const tracks = value['tracks'] as Track[]
    // The id names a broker that has not registered again. Only that broker is asked, and it may be no master.
    const isUnregistered = value['broker'] === value['storeHost']
    return isUnregistered ? tracks.filter(({ trackType }) => trackType !== 'UNKNOWN') : tracks
  }

  /** Checks what `message show` says of each group. */
  private async checkFate(message: Message): Promise<void> {
    const { messages } = this.admin
    const found = (await whole(messages.byKey(message.topic, nameOf(message)))).results.at(-1)
    if (found === undefined) throw new Breach(`find: a search does not show m${message.id}`)
    for (const { group: name, isPassed, trackType } of await this.tracksOf(found.offsetMsgId)) {
      const group = this.scene.group(name)
      if (group?.offsets.has(message.topic) !== true) continue
      const fate = group.fateOf(message)
      const isWrong =
        fate === 'finished'
          ? !isPassed
          : isPassed || (fate === 'in flight' && trackType !== 'IN_FLIGHT')
      if (fate === null || !isWrong) continue
      throw new Breach(
        `fate: m${message.id} is ${fate} in ${name}, and shown as ${trackType}, ${isPassed ? '' : 'not '}passed`,
      )
    }
  }
}

/** Returns the answer of an operation for which every broker has answered. */
export async function whole<T extends { readonly problems: readonly Problem[] }>(
  operation: Promise<T>,
): Promise<T> {
  const answer = await operation
  if (answer.problems.length > 0) throw new Breach(`refused: ${JSON.stringify(answer.problems[0])}`)
  return answer
}

export async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = []
  for await (const item of items) list.push(item)
  return list
}

function compare(figure: string, { name }: Group, value: number, bounds: Bounds): void {
  if (isWithin(value, bounds)) return
  const [min, max] = bounds
  throw new Breach(
    `${figure}: ${name} shows ${value}, not ${min === max ? min : `${min} to ${max}`}`,
  )
}

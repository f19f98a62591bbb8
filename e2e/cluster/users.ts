// Runs a producer and two consumers of Apogee while brokers fail. They know only the address of the NameServer.
import { deepEqual, ok } from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { judgeWhenDelivered, unsureBodies } from '../client/group-judge.ts'
import { GroupMembers } from '../client/group-members.ts'
import type { ClientProgram } from '../harness/client-program.ts'
import { startApogeeClient } from '../harness/other-clients.ts'
import { until } from '../harness/until.ts'

export const USERS_TOPIC = 'UsersTopic'

/** The timeout for deliveries, including redeliveries after the loss of a commit. */
const DRAIN_MS = 90_000
/** Allowance for messages that are delivered although their send was not acknowledged. */
const UNSURE_MAX = 50

export class Users {
  private readonly members: GroupMembers
  private readonly sender: ClientProgram

  private constructor(members: GroupMembers, sender: ClientProgram) {
    this.members = members
    this.sender = sender
  }

  static async start(namesrvAddr: string, dir: string): Promise<Users> {
    const options = { namesrvAddr, topic: USERS_TOPIC, group: 'users', orderly: false, dir }
    const members = new GroupMembers(options)
    const users = new Users(members, await startApogeeClient(namesrvAddr, dir, 'sender'))
    try {
      await members.join('apogee')
      await members.join('apogee')
      const sending = { name: 's', topic: USERS_TOPIC, everyMs: 5, prefix: 'm' }
      await users.sender.run('start-sender', sending)
    } catch (error) {
      await users.kill()
      throw error
    }
    return users
  }

  /** Stops the producer. Checks that every message with SEND_OK was delivered, and nothing that was never sent. */
  async judge(t: TestContext, acknowledgedMin: number): Promise<void> {
    // On a busy machine the producer needs longer for its share of messages.
    await until('enough messages are delivered', DRAIN_MS, () => {
      const bodies = new Set(this.members.deliveries.map(({ body }) => body))
      return bodies.size > acknowledgedMin + UNSURE_MAX
    })
    const { failed, sent } = await this.sender.run('stop-sender', { name: 's' })
    const acknowledged = sent.filter(({ status }) => status === 'SEND_OK')
    const unsure = unsureBodies(failed)
    const { deliveries } = this.members
    const verdict = await judgeWhenDelivered(acknowledged, unsure, deliveries, DRAIN_MS)
    const { lost, made, repeated } = verdict
    const counts = `${acknowledged.length} acknowledged, ${failed.length} failed`
    t.diagnostic(`${counts}, ${deliveries.length} delivered, ${repeated} more than once`)
    deepEqual({ lost, made }, { lost: [], made: [] })
    ok(acknowledged.length > acknowledgedMin, `only ${acknowledged.length} acknowledged`)
  }

  async kill(): Promise<void> {
    await this.members.killAll()
    await this.sender.kill()
  }
}

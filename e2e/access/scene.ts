// The topic, the group and the two users of one scenario.
import { deepEqual } from 'node:assert/strict'
import type { GrpcServers } from '../grpc/servers.ts'
import { type CommandArguments, requestTimeout } from '../harness/client-program.ts'
import { awaitDrained } from '../harness/drained.ts'
import type { Keys } from '../harness/raw-client.ts'
import { chosenTarget } from '../harness/target.ts'
import type { Grants, Operator } from './operator.ts'

export const isApogee: boolean = chosenTarget() === 'apogee'

export interface Scenario<Client> {
  readonly name: string
  readonly run: (client: Client, scene: Scene) => Promise<void>
  /** Only Apogee promises this, so the scenario does not run against other servers. */
  readonly isApogeeOnly?: true
  /** The `message.type` of the topic. The default is NORMAL. */
  readonly topicType?: string
  /** Fields of the group's SubscriptionGroupConfig. */
  readonly group?: object
}

/** A way to be refused, with the text that the broker answers. */
export interface Outsider {
  readonly name: string
  /** Null for a client without keys. */
  readonly keys: Keys | null
  readonly text: RegExp
}

/** The arguments with which a client program acts as a user. Each name gets its own clients in the program. */
export function actingAs(name: string, keys: Keys | null): CommandArguments {
  return { ...keys, ...requestTimeout, instance: name, producerGroup: `${name}_producers` }
}

export class Scene {
  readonly topic: string
  readonly group: string
  /** Has Pub on the topic, and nothing else. */
  readonly sender: string
  /** Has Sub on the topic and on the group, and nothing else. */
  readonly reader: string
  readonly operator: Operator
  readonly servers: GrpcServers
  private readonly name: string

  constructor(name: string, operator: Operator, servers: GrpcServers) {
    this.name = name
    this.operator = operator
    this.servers = servers
    this.topic = `${name}-topic`
    this.group = `${name}-group`
    this.sender = `${name}-sender`
    this.reader = `${name}-reader`
  }

  async prepare({
    group,
    topicType = 'NORMAL',
  }: Pick<Scenario<never>, 'group' | 'topicType'>): Promise<void> {
    const { operator, topic } = this
    await operator.raw.createTopic(topic, 1, { attributes: `+message.type=${topicType}` })
    await operator.createGroup(this.group, group)
    await operator.createUser(this.sender, { [`Topic:${topic}`]: 'Pub' })
    await operator.createUser(this.reader, this.readingAs(this.group))
    await this.servers.awaitRoute(topic)
  }

  /** Returns clients with a wrong password, with an unknown name and without keys, and a user with rights elsewhere. */
  async outsiders(): Promise<Outsider[]> {
    const { name, operator, topic } = this
    const all = { [`Topic:${topic}`]: 'Pub,Sub', [`Group:${this.group}`]: 'Sub' }
    const known = await operator.createUser(`${name}-mistyped`, all)
    const elsewhere = await operator.createUser(`${name}-elsewhere`, {
      [`Topic:${topic}2`]: 'Pub,Sub',
      [`Group:${this.group}`]: 'Sub',
    })
    return [
      {
        name: known.accessKey,
        keys: { ...known, secretKey: 'wrong-password' },
        text: /check signature failed/,
      },
      {
        name: `${name}-unknown`,
        keys: { ...known, accessKey: `${name}-unknown` },
        text: isApogee ? /check signature failed/ : /not found/,
      },
      { name: `${name}-unsigned`, keys: null, text: /username cannot be null/ },
      {
        name: elsewhere.accessKey,
        keys: elsewhere,
        text: new RegExp(`no permission to access Topic:${topic} `),
      },
    ]
  }

  async awaitDrained(): Promise<void> {
    await awaitDrained(this.servers.brokerAddr, this.group, this.operator.raw.keys)
  }

  /** Checks that no request of the sender or the reader was refused, not even one whose failure a client hides. */
  async assertNothingRefused(): Promise<void> {
    const users = [this.sender, this.reader]
    const refusals = await this.operator.refusals()
    deepEqual(
      refusals.filter(({ user }) => users.includes(user)),
      [],
    )
  }

  private readingAs(group: string): Grants {
    return { [`Topic:${this.topic}`]: 'Sub', [`Group:${group}`]: 'Sub' }
  }
}

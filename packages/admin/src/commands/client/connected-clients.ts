import type { Answers } from '../../operations/answers.ts'
import {
  type ConnectedClient,
  type ConnectedProducer,
  notOnline,
} from '../../operations/client-operations.ts'
import { versionName } from '../../operations/version-name.ts'
import {
  type AdminCommand,
  type Column,
  type CommandOutput,
  command,
  type Row,
} from '../command.ts'
import {
  BROKER_ADDR,
  CLUSTER_NAME,
  CONSUMER_GROUP,
  GROUP_ARGUMENT,
  TOPIC,
  type WhereOptions,
} from '../shared/options.ts'
import { column, numbers, table, wide } from '../shared/output.ts'

/** Columns for clients that are connected to brokers. */
const CLIENT_COLUMNS: readonly Column[] = [
  column('clientId', 'CLIENT'),
  column('clientAddr', 'ADDRESS'),
  column('language', 'LANGUAGE'),
  column('version', 'VERSION'),
  ...wide(column('brokers', 'BROKERS')),
]

function clientRow({ clientId, clientAddr, language, version, brokers }: ConnectedClient): Row {
  return { clientId, clientAddr, language, version: versionName(version), brokers }
}

interface ConsumerOptions extends WhereOptions {
  readonly group: string
}

/** Java: ConsumerConnectionSubCommand. Code 203. */
export const consumerConnection: AdminCommand = command<ConsumerOptions>({
  name: 'consumerConnection',
  path: ['group', 'clients'],
  summary: 'Show the connected consumers of a group and their subscriptions',
  options: [CONSUMER_GROUP, BROKER_ADDR],
  arguments: [GROUP_ARGUMENT],
  examples: ['group clients billing', 'consumerConnection -n 10.0.0.1:9876 -g billing'],
  async run({ admin }, { group, brokerAddr }) {
    const found = await admin.groups.connections(group, { brokerAddr })
    if (found.clients.length === 0 && found.problems.length === 0) throw notOnline(group)
    const subscriptions = found.subscriptions.map(
      ({ topic, expressionType, subString }) =>
        `subscribes to ${topic} ${expressionType} ${subString}`,
    )
    const notes = [
      ...subscriptions,
      `${found.consumeType}, ${found.messageModel}, ${found.consumeFromWhere}`,
    ]
    const topics = found.subscriptions.map((one) => `${one.topic}  ${one.subString}`).join('\n')
    const extras = { details: { ...found, topics }, notes, problems: found.problems }
    return table(CLIENT_COLUMNS, found.clients.map(clientRow), extras)
  },
})

/** Java: ProducerConnectionSubCommand. Codes 105, 204. */
export const producerConnection: AdminCommand = command<{
  readonly group: string
  readonly topic: string
}>({
  name: 'producerConnection',
  path: ['producer', 'clients'],
  summary: "Show a group's producers that are connected to a topic's brokers",
  options: [
    {
      flags: '-g, --producerGroup <group>',
      key: 'group',
      help: 'producer group',
      required: true,
    },
    TOPIC,
  ],
  arguments: [{ ...GROUP_ARGUMENT, help: 'producer group' }],
  examples: ['producerConnection -n 10.0.0.1:9876 -g shop -t orders'],
  async run({ admin }, { group, topic }) {
    const { results, problems } = await admin.clients.producers(group, topic)
    return table(CLIENT_COLUMNS, results.map(clientRow), { problems })
  },
})

const PRODUCER_COLUMNS: readonly Column[] = [
  column('producerGroup', 'GROUP'),
  ...CLIENT_COLUMNS,
  column('heardAtMs', 'LAST HEARTBEAT'),
]

function producerTable({ results, problems }: Answers<ConnectedProducer>): CommandOutput {
  const rows = results.map((one) => ({
    ...clientRow(one),
    producerGroup: one.producerGroup,
    heardAtMs: one.lastUpdateMs,
  }))
  return table(PRODUCER_COLUMNS, rows, { problems })
}

/** Java: ProducerSubCommand. Code 328. */
export const producer: AdminCommand = command<{ readonly brokerAddr: string }>({
  name: 'producer',
  path: null,
  summary: 'List the producers connected to one broker',
  options: [
    { flags: '-b, --broker <host:port>', key: 'brokerAddr', help: 'the broker', required: true },
  ],
  examples: ['producer -b 10.0.0.1:10911'],
  run: async ({ admin }, options) => producerTable(await admin.clients.allProducers(options)),
})

/** Codes 106, 328. */
export const producerList: AdminCommand = command<{ readonly clusterName?: string }>({
  name: null,
  path: ['producer', 'list'],
  summary: 'List the producers connected to any broker',
  options: [CLUSTER_NAME],
  examples: ['producer list'],
  run: async ({ admin }, options) => producerTable(await admin.clients.allProducers(options)),
})

const CLIENT_LIST_COLUMNS: readonly Column[] = [
  column('kind', 'KIND'),
  column('group', 'GROUP'),
  ...CLIENT_COLUMNS,
  numbers('brokerCount', 'BROKERS', { wide: true }),
]

interface ClientListOptions {
  readonly clusterName?: string
  readonly group?: string
}

/** Code 328 and those of `group list --online`. */
export const clientList: AdminCommand = command<ClientListOptions>({
  name: null,
  path: ['client', 'list'],
  summary: 'List all connected producers and consumers',
  options: [
    CLUSTER_NAME,
    { ...CONSUMER_GROUP, help: 'only clients in this group', required: false },
  ],
  examples: ['client list', 'client list -g billing'],
  async run({ admin }, { clusterName, group }) {
    const producers = await admin.clients.allProducers({ clusterName })
    const groups = await admin.groups.list({ clusterName }, { connections: true })
    const rows = [
      ...producers.results.map((one) => ({
        kind: 'producer',
        group: one.producerGroup,
        brokerCount: one.brokers.length,
        ...clientRow(one),
      })),
      ...groups.results.flatMap((one) =>
        (one.connections?.clients ?? []).map((client) => ({
          kind: 'consumer',
          group: one.group,
          brokerCount: client.brokers.length,
          ...clientRow(client),
        })),
      ),
    ].filter((row) => group === undefined || row.group === group)
    const problems = [...producers.problems, ...groups.problems]
    return table(CLIENT_LIST_COLUMNS, rows, { problems })
  },
})

import { brokerLabel } from '@apogee/base'
import { raftMembers, witnessStates } from '../../operations/raft-peers.ts'
import { type ReplicaStatus, replicaStatuses } from '../../operations/replica-status.ts'
import { readSendFacts, sendObstacleOf } from '../../operations/send-obstacles.ts'
import type { BrokerStatus } from '../../operations/where.ts'
import {
  type AdminCommand,
  type CommandContext,
  type CommandOutput,
  command,
  type Row,
} from '../command.ts'
import { showNames } from '../shared/named-brokers.ts'
import { CLUSTER_NAME } from '../shared/options.ts'
import { column, numbers, table, wide } from '../shared/output.ts'

interface Options {
  readonly clusterName?: string
}

const COLUMNS = [
  column('cluster', 'CLUSTER'),
  column('broker', 'BROKER'),
  numbers('brokerId', 'ID'),
  column('address', 'ADDRESS'),
  column('role', 'ROLE'),
  numbers('offset', 'OFFSET'),
  numbers('lagBytes', 'LAG'),
  column('inSync', 'IN SYNC'),
  numbers('inSyncReplicas', 'REPLICAS'),
  column('serves', 'SERVES', { format: (value) => (value as readonly string[]).join('+') || '-' }),
  column('state', 'STATE'),
  ...wide(
    numbers('confirmedOffset', 'CONFIRMED'),
    numbers('slaves', 'SLAVES'),
    column('masterHaAddress', 'COPIES FROM'),
    column('problem', 'PROBLEM'),
  ),
]

/** Shows in one table what mqadmin's haStatus, brokerStatus and clusterList tell. Codes 106, 28, 26. */
export const clusterReplicas: AdminCommand = command<Options>({
  name: null,
  path: ['cluster', 'replicas'],
  summary: "Show each broker's replicas: role, lag, and whether they are in sync and serving",
  options: [CLUSTER_NAME],
  examples: ['cluster replicas', 'cluster replicas --watch 2', 'cluster replicas -o json'],
  run: readReplicas,
})

async function readReplicas(context: CommandContext, options: Options): Promise<CommandOutput> {
  const { results, problems } = await context.admin.cluster.status(options.clusterName)
  const facts = await readSendFacts(context.transport, results)
  const replicas = replicaStatuses(results, facts)
  const notes = [
    ...replicas.flatMap(({ address, brokerId, isUp, name, serves }, at) =>
      brokerId === 0 && isUp && !serves.includes('write')
        ? `${name} accepts no sends: ${sendObstacleOf(results[at]!, facts.get(address))!.reason}`
        : [],
    ),
    ...replicas.flatMap(({ name, problem }) => (problem === null ? [] : [`${name}: ${problem}`])),
    ...unregisteredMembers(results, replicas),
  ]
  return showNames(context, table(COLUMNS, replicas.map(rowOf), { problems, notes }))
}

/** Describes the members of Raft groups that have no row, because the NameServers do not know them. */
function unregisteredMembers(
  brokers: readonly BrokerStatus[],
  replicas: readonly ReplicaStatus[],
): string[] {
  const notes = new Map<string, string>()
  for (const { brokerName, runtime } of brokers) {
    for (const id of raftMembers(runtime?.get('raftMembers')).keys()) {
      const name = brokerLabel(brokerName, 0, id)
      if (notes.has(name) || replicas.some((one) => one.name === name)) continue
      const state = witnessStates(runtime).get(id)
      const missing = `${name} is a member, but is not registered; see \`apogee broker members\``
      notes.set(name, state === undefined ? missing : `${name} is a witness, and is ${state}`)
    }
  }
  return [...notes.values()]
}

function rowOf({ clusterName, brokerName, ...rest }: ReplicaStatus): Row {
  return { cluster: clusterName, broker: brokerName, ...rest }
}

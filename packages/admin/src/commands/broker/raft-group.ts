import {
  type AdminCommand,
  type AdminOption,
  type CommandContext,
  type CommandOutput,
  command,
} from '../command.ts'
import { BROKER_NAME, CLUSTER_NAME, INTERVAL, optional, perhapsOne } from '../shared/options.ts'
import { column, done, numbers, table, wide } from '../shared/output.ts'
import { onceOrRepeated } from '../shared/repeated.ts'

const MEMBER_COLUMNS = [
  column('id', 'ID'),
  column('role', 'ROLE'),
  column('peerAddress', 'PEER ADDRESS'),
  numbers('behindBytes', 'BEHIND'),
]

interface MembersOptions {
  readonly brokerName: string
  readonly intervalSeconds?: number
}

/** Lists the brokers of a Raft group. Codes 28, 106. */
export const brokerMembers: AdminCommand = command<MembersOptions>({
  name: null,
  path: ['broker', 'members'],
  summary: 'Show the brokers of a Raft group: who leads, and who joins or leaves',
  options: [BROKER_NAME, INTERVAL],
  examples: ['broker members -b RaftNode00'],
  run: (context, { brokerName, intervalSeconds }) =>
    onceOrRepeated(context, intervalSeconds, () => readMembers(context, brokerName)),
})

async function readMembers({ admin }: CommandContext, brokerName: string): Promise<CommandOutput> {
  const members = await admin.raft.members(brokerName)
  return table(
    MEMBER_COLUMNS,
    members.map((member) => ({ ...member })),
  )
}

const MEMBER: AdminOption = {
  flags: '-m, --member <id>',
  key: 'id',
  help: 'its dLegerSelfId: n0, n1 and so on',
  required: true,
}

interface MemberOptions {
  readonly brokerName: string
  readonly id: string
}

/** Codes 25, 28, 106. */
export const brokerAddMember: AdminCommand = command<MemberOptions & { peerAddress: string }>({
  name: null,
  path: ['broker', 'add-member'],
  summary: 'Let a broker join a Raft group while it runs',
  options: [
    BROKER_NAME,
    MEMBER,
    {
      flags: '-p, --peerAddress <host:port>',
      key: 'peerAddress',
      help: 'where the other members reach it, as in its dLegerPeers',
      required: true,
    },
  ],
  examples: ['broker add-member -b RaftNode00 -m n3 -p 10.0.0.4:40911'],
  async run({ admin }, { brokerName, id, peerAddress }) {
    if (!(await admin.raft.add(brokerName, id, peerAddress))) {
      return done(`${id} belongs to ${brokerName} already; see broker members`)
    }
    return done(
      `${id} joins ${brokerName}: it copies the log, and votes once it has everything; see broker members`,
    )
  },
})

/** Codes 25, 28, 106. */
export const brokerRemoveMember: AdminCommand = command<MemberOptions>({
  name: null,
  path: ['broker', 'remove-member'],
  summary: 'Let a broker leave its Raft group',
  options: [BROKER_NAME, MEMBER],
  examples: ['broker remove-member -b RaftNode00 -m n1'],
  damage: ({ brokerName, id }) =>
    `${id} leaves ${brokerName}: it serves nobody any more, and the group has a copy less.`,
  async run({ admin }, { brokerName, id }) {
    await admin.raft.remove(brokerName, id)
    return done(
      `${id} leaves ${brokerName}; it can be stopped when broker members does not name it`,
    )
  },
})

/** Codes 25, 26, 28, 106. */
export const brokerLead: AdminCommand = command<MemberOptions>({
  name: null,
  path: ['broker', 'lead'],
  summary: 'Make a broker the master of its Raft group, without a failed send',
  options: [BROKER_NAME, MEMBER],
  examples: ['broker lead -b RaftNode00 -m n1'],
  async run({ admin }, { brokerName, id }) {
    await admin.raft.lead(brokerName, id)
    return done(`${id} is the master of ${brokerName}`)
  },
})

interface EpochOptions {
  readonly brokerName?: string
  readonly clusterName?: string
  readonly intervalSeconds?: number
}

const EPOCH_COLUMNS = [
  column('broker', 'BROKER'),
  column('address', 'ADDRESS'),
  numbers('brokerId', 'ID'),
  numbers('epoch', 'EPOCH'),
  numbers('startOffset', 'START OFFSET'),
  numbers('endOffset', 'END OFFSET'),
  ...wide(column('cluster', 'CLUSTER')),
]

/** Java: GetBrokerEpochSubCommand. Codes 1007, 106. */
export const getBrokerEpoch: AdminCommand = command<EpochOptions>({
  name: 'getBrokerEpoch',
  path: ['broker', 'epochs'],
  summary: "Show which part of a Raft group's log was written in which term",
  options: [...perhapsOne('where', optional(BROKER_NAME), CLUSTER_NAME), INTERVAL],
  examples: ['broker epochs -b RaftNode00', 'getBrokerEpoch -n 10.0.0.1:9876 -c RaftCluster'],
  run: (context, options) =>
    onceOrRepeated(context, options.intervalSeconds, () => readEpochs(context, options)),
})

async function readEpochs(
  { admin }: CommandContext,
  options: EpochOptions,
): Promise<CommandOutput> {
  const { results, problems } = await admin.brokers.epochs(options)
  const rows = results.flatMap(({ broker, value }) =>
    value.epochList.map((entry) => ({
      broker: broker.brokerName,
      address: broker.address,
      brokerId: value.brokerId,
      cluster: broker.clusterName,
      ...entry,
    })),
  )
  return table(EPOCH_COLUMNS, rows, { problems })
}

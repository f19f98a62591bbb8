// The inputs of the scale sweep for the operations and commands that have none in outage-entries.ts.
import type { Admin } from '../admin.ts'
import { BROKER_1, CLUSTER } from './admin-world.ts'

const [topic, group, broker] = ['orders', 'billing', 'broker-1']
const queue = { topic, brokerName: broker, queueId: 0, address: BROKER_1, brokerId: 0 }
const id = '0A00000100002A9F0000000000000000'

export const RAFT_PEERS = 'n0-10.0.0.1:40911;n1-10.0.0.2:40911;n2-10.0.0.3:40911'

/** These run on a Raft group, and all others on a single master. */
export const NEEDS_RAFT: RegExp =
  /^(?:raft\.|groupDivergences\.|brokers\.epochs|broker (?:epochs|members|lead|accept-loss|\w+-members?)$)/

/** These repair a failure that the cluster does not have, so they are refused after their requests. */
export const REFUSED: RegExp =
  /[dD]ivergences?(?:\.plan|\.resolve|$)|staleMember|standby\.switch|standby.undo|accept-?[lL]oss|skip-?[mM]essage/

/** Runs until it is interrupted. */
export const ENDLESS = 'cluster rt'

/** Not run: it repeats the requests of `group list` and `group why` for a thousand groups. */
export const REPEATS_OTHERS = 'group monitor'

const messageOf = (admin: Admin): ReturnType<Admin['messages']['byOffset']> =>
  admin.messages.byOffset(topic, broker, 0, 0)
const clientsOf = async (admin: Admin): Promise<Clients> =>
  (await admin.groups.connections(group)).clients

type Clients = Awaited<ReturnType<Admin['groups']['connections']>>['clients']
/** The arguments of an operation, or a function that finds them. */
export type Arguments = readonly unknown[] | ((admin: Admin) => Promise<readonly unknown[]>)

export const MORE_OPERATIONS: Readonly<Record<string, Arguments>> = {
  'cluster.absent': [{}],
  'cluster.info': [],
  'cluster.brokers': [],
  'cluster.members': [CLUSTER, broker],
  'cluster.shownAddress': [BROKER_1],
  'cluster.master': [broker],
  'cluster.withRuntimes': async (admin) => [await admin.cluster.brokers()],
  'brokers.epochs': [{}],
  'brokers.describeSettings': [BROKER_1],
  'brokers.stats': [BROKER_1, 'TOPIC_PUT_NUMS', topic],
  'brokers.consumeStats': [BROKER_1],
  'brokers.producers': [BROKER_1],
  'retirement.status': [broker],
  'retirement.retire': ['broker-2', { waitMs: 1000 }],
  'retirement.cancel': ['broker-2'],
  'retirement.forgetSlaves': [broker],
  'maintenance.canStop': [broker],
  'standby.plan': [],
  'standby.switch': [],
  'standby.undo': [],
  'standby.unreplicated': [],
  'standby.resend': [],
  'raft.members': [broker],
  'raft.onlyRaftGroup': [],
  'raft.add': [broker, 'n3', '10.0.0.4:40911'],
  'raft.remove': [broker, 'n3'],
  'raft.setMembers': [broker, RAFT_PEERS, { timeoutMs: 60_000, lingerMs: 0 }],
  'raft.lead': [broker, 'n1'],
  'raft.staleMember': [broker],
  'raft.acceptLoss': [broker],
  'divergences.list': [broker],
  'divergences.plan': [broker, { keep: 'master' }],
  'divergences.resolve': [broker, { keep: 'master' }],
  'groupDivergences.plan': [broker, 'n0'],
  'groupDivergences.resolve': [broker, 'n0'],
  'topics.configs': [BROKER_1],
  'topics.config': [BROKER_1, topic],
  'topics.systemTopics': [BROKER_1],
  'groups.skipMessage': [group, { ...queue, offset: 0 }],
  'groups.configs': [BROKER_1],
  'offsets.queue': [topic, broker, 0],
  'offsets.min': [queue],
  'offsets.max': [queue],
  'offsets.search': [queue, 0],
  'offsets.committed': [group, queue],
  'offsets.commit': [group, queue, 0],
  'messages.byOffsetId': async (admin) => [(await messageOf(admin)).offsetMsgId],
  'messages.consumeQueue': [BROKER_1, { topic, queueId: 0, index: 0, count: 1 }],
  'messages.consumeDirectly': async (admin) => [
    group,
    (await clientsOf(admin))[0],
    await messageOf(admin),
  ],
  'messages.send': [{ topic, body: Buffer.from('m') }, queue],
  'messages.placeFor': [topic],
  'deadLetters.read': async (admin) => [await admin.deadLetters.select(group)],
  'deadLetters.newest': async (admin) => [await admin.deadLetters.select(group), 10],
  'deadLetters.resolve': async (admin) => [await admin.deadLetters.select(group), { to: 'group' }],
  'clients.consumersAt': async (admin) => [group, await admin.cluster.brokers()],
  'clients.runningInfo': async (admin) => [group, (await clientsOf(admin))[0]],
  'clients.runningInfos': async (admin) => [group, await clientsOf(admin)],
  'namesrv.putKv': ['space', 'key', 'value'],
  'namesrv.getKv': ['space', 'key'],
  'namesrv.deleteKv': ['space', 'other'],
  'namesrv.listKv': ['space'],
  'namesrv.config': [],
  'namesrv.setConfig': [new Map([['orderMessageEnable', 'false']])],
  'namesrv.wipeWritePerm': [broker],
  'namesrv.addWritePerm': [broker],
  'users.list': [],
  'users.get': ['admin'],
  'users.rulesOf': ['admin'],
  'users.rules': [],
  'users.export': [],
  'access.check': ['shop', { resource: 'Topic:orders', actions: ['Pub'] }],
  'access.may': ['admin', { type: 'Topic', name: topic, action: 'Pub' }],
}

export const MORE_COMMANDS: Readonly<Record<string, string>> = {
  'cluster can-stop': broker,
  'standby switch': '--dry-run',
  'standby undo': '',
  'standby forget': '',
  'standby unreplicated': '',
  'standby resend': '',
  'broker epochs': `-b ${broker}`,
  'broker members': `-b ${broker}`,
  'broker add-member': `n3 -b ${broker} -p 10.0.0.4:40911`,
  'broker remove-member': `n3 -b ${broker}`,
  'broker set-members': `${RAFT_PEERS} -b ${broker}`,
  'broker lead': `n0 -b ${broker}`,
  'broker accept-loss': `-b ${broker}`,
  'broker resolve-divergence': `-b ${broker} --keep master`,
  'broker consume-stats': `-b ${BROKER_1}`,
  'broker send-status': `-b ${broker} -c 1`,
  'broker retire': `${broker} --dry-run`,
  'broker drain': broker,
  'broker undrain': broker,
  'topic order-conf': `${topic} -m put -v ${broker}:4`,
  'topic queue-entries': `${topic} -q 0 -i 0`,
  'group skip-message': `${group} -t ${topic} --broker ${broker} --queue 0 --offset 0`,
  'message send': `${topic} m`,
  'message check-rt': `${topic} -a 2`,
  printMsgByQueue: `-t ${topic} -a ${broker} -i 0`,
  queryMsgById: `-t ${topic} -i ${id}`,
  queryMsgByOffset: `-t ${topic} -b ${broker} -i 0 -o 0`,
  'message decode-id': id,
  producer: `-b ${BROKER_1}`,
  'kv put': 'space key value',
  'kv delete': 'space other',
  'kv get': 'space key',
  'kv list': 'space',
  'namesrv get-config': '',
  'namesrv set-config': 'orderMessageEnable false',
  'access check': `shop --sends-to ${topic}`,
  'access import': `--from ${BROKER_1} --dry-run`,
  'user list': '',
  'user show': 'shop',
  'user copy': `-f ${BROKER_1} -t 10.0.0.2:10911`,
  'acl list': '',
  'acl show': 'shop',
  'acl copy': `-f ${BROKER_1} -t 10.0.0.2:10911`,
}

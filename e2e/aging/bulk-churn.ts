// Creates and discards each kind of object with the fewest requests, so that thousands take little time.
import { silentLogger } from '@apogee/base'
import {
  addUser,
  credentialsFor,
  heartbeatRequest,
  isLeader,
  pullRequest,
  sendRequest,
  topicRequest,
} from '@apogee/broker/testing'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import { RemotingClient, ServerSigner } from '@apogee/remoting'
import { callEveryGrpcMethod, type Resident } from './application-churn.ts'
import { CLIENT_PORT, PEER_PORT, PERMANENT, type SimulatedSite } from './simulated-site.ts'

/** Clients are spread over several groups, because a broker notifies all members of a group when one joins. */
function groupOf(kind: string, index: number): string {
  return `${kind}-${index % 10}`
}

/** Each name is a topic with a message, and a group that reads it and commits an offset. */
export async function topicsAndGroups(
  site: SimulatedSite,
  names: readonly string[],
): Promise<void> {
  const cycle = async (name: string, index: number): Promise<void> => {
    const { address } = site.masters[index % 2]!
    await site.ask(address, topicRequest(name, 1))
    await site.ask(address, sendRequest({ topic: name }, 'x'))
    await site.sleep(100)
    const pull = { topic: name, consumerGroup: name, sysFlag: 4 | 1, commitOffset: 1 }
    await site.ask(address, pullRequest(pull))
    await site.sleep(12_000)
    const fields = new Map(Object.entries({ topic: name, groupName: name, cleanOffset: 'true' }))
    await site.ask(address, { code: RequestCode.DELETE_SUBSCRIPTIONGROUP, fields })
    await site.ask(address, { code: RequestCode.DELETE_TOPIC_IN_BROKER, fields })
    // A consumer can still be running.
    const late = pullRequest({ topic: name, consumerGroup: PERMANENT })
    await site.ask(address, late, [ResponseCode.TOPIC_NOT_EXIST])
    await site.ask(site.nameservers[0]!, { code: RequestCode.DELETE_TOPIC_IN_NAMESRV, fields })
  }
  await Promise.all(names.map(cycle))
}

/**
 * Each name is a user, who connects with a new client ID, producer group and filter, and disconnects during a long poll.
 * Half of them are relayed by a follower.
 */
export async function usersAndClients(
  site: SimulatedSite,
  names: readonly string[],
): Promise<void> {
  const follower = site.members.find((member) => !isLeader(member))!
  const addresses = [`${follower.host}:${CLIENT_PORT}`, site.master.address]
  const cycle = async (name: string, index: number): Promise<void> => {
    const access = site.masters[index % 2]!.broker!.access!
    const address = addresses[index % 2]!
    const group = groupOf('remoting', index)
    addUser(access, name, `Topic:${PERMANENT}=Pub,Sub`, `Group:${group}=Sub`)
    await site.sleep(2000)
    const signer = new ServerSigner(credentialsFor(name))
    const client = new RemotingClient({}, { env: site.env, log: silentLogger, signer })
    const filter = { expression: `id = '${name}'`, expressionType: 'SQL92' }
    const identity = { clientId: name, producerGroup: name, group, topic: PERMANENT }
    await site.ask(address, heartbeatRequest({ ...identity, ...filter }), undefined, client)
    await site.ask(address, pullRequest({ topic: name }), [ResponseCode.NO_PERMISSION], client)
    const pull = { topic: PERMANENT, consumerGroup: group, subscription: name, suspendMs: 9000 }
    await Promise.allSettled([client.invoke(address, pullRequest(pull), 500)])
    await client.close()
    access.table.delete(name)
  }
  await Promise.all(names.map(cycle))
}

export async function grpcClients(site: SimulatedSite, names: readonly string[]): Promise<void> {
  const methods = /^(?:Telemetry|Heartbeat)$/
  await Promise.all(
    names.map((name, index) =>
      callEveryGrpcMethod(site, name, PERMANENT, groupOf('grpc', index), methods),
    ),
  )
}

export async function transactions(
  { producer }: Resident,
  names: readonly string[],
): Promise<void> {
  const outcomes = ['commit', 'rollback', 'unknown'] as const
  const send = (keys: string, index: number): Promise<unknown> =>
    producer.sendInTransaction({ topic: 'transactions', keys, body: 'x' }, () =>
      Promise.resolve(outcomes[index % outcomes.length]!),
    )
  await Promise.all(names.map(send))
}

/** Opens connections to the ports of the Raft group, and closes them without a request. */
export async function probes(site: SimulatedSite, count: number): Promise<void> {
  const sockets = Array.from({ length: count }, (_, index) => {
    const { host } = site.members[index % site.members.length]!
    const port = index % 2 === 0 ? CLIENT_PORT : PEER_PORT
    return site.env.net.connect({ host, port, timeoutMs: 1000 })
  })
  await site.sleep(100)
  for (const socket of sockets) socket.destroy()
}

export async function raftTerms(site: SimulatedSite, count: number): Promise<void> {
  for (let term = 0; term < count; term++) {
    const leader = site.members.find(isLeader)!
    await site.waitFor(() => {
      if (isLeader(leader)) leader.services.ha.raft!.node.transferLeadership()
      return site.members.some((member) => member !== leader && isLeader(member))
    }, 10)
  }
}

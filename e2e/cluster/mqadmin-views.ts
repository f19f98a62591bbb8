// The state of a Raft group as Apache's mqadmin shows it to an operator: the list of the cluster, the route of a topic,
// and the status and the epochs of each broker.

import { deepEqual } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { BrokerNode } from '../harness/broker-node.ts'
import type { ClientProgram } from '../harness/client-program.ts'
import { type Cluster, RAFT_GROUP } from '../harness/cluster.ts'
import { CLUSTER_NAME } from '../harness/target.ts'

const SHOWN_MS = 60_000
const POLL_MS = 200

type Role = 'leader' | 'follower'
type Roles = Readonly<Record<string, Role>>

/** The roles of the brokers by address, as each command shows them, and the terms that the commands name. */
interface View {
  clusterList: Roles
  topicRoute: Roles
  brokerStatus: Roles
  getBrokerEpoch: Roles
  /** All terms that the brokers name, each only once. */
  terms: readonly number[]
}

/**
 * Waits until mqadmin shows exactly the running brokers in every command, with the leader that the brokers have, and one
 * term that is higher than `before`. Returns this term.
 */
export async function untilShown(
  admin: ClientProgram,
  group: Cluster,
  topic: string,
  before: number,
): Promise<number> {
  const deadline = Date.now() + SHOWN_MS
  for (;;) {
    // Ask for the leader in each round, because a busy machine can cost a leader its majority.
    const leader = await group.leader()
    const running = group.nodes.filter((server) => server.isRunning)
    const view = await readView(admin, running, topic)
    const [term = 0] = view.terms
    const roles = rolesOf(running.map((server) => [server.address, server === leader]))
    const wanted: View = {
      clusterList: roles,
      topicRoute: roles,
      brokerStatus: roles,
      getBrokerEpoch: roles,
      terms: [Math.max(term, before + 1)],
    }
    try {
      deepEqual(view, wanted)
      return term
    } catch (error) {
      if (Date.now() > deadline) throw error
      await sleep(POLL_MS)
    }
  }
}

async function readView(
  admin: ClientProgram,
  running: readonly BrokerNode[],
  topic: string,
): Promise<View> {
  const print = async (command: string, args: Record<string, string>): Promise<string> => {
    return (await admin.run(command, args)).output
  }
  const list = await print('clusterList', {})
  const row = new RegExp(`^${CLUSTER_NAME}\\s+${RAFT_GROUP}\\s+(\\d+)\\s+(\\S+)`, 'gm')
  const route = await print('topicRoute', { t: topic })
  const epochs = (await print('getBrokerEpoch', { b: RAFT_GROUP })).split('#clusterName').slice(1)
  const statuses: string[] = []
  for (const server of running) {
    statuses.push(await print('brokerStatus', { b: server.address }))
  }
  const terms = [
    ...statuses.map((text) => Number(/^raftTerm\s*: (\d+)/m.exec(text)?.[1] ?? 0)),
    ...epochs.map((text) => Number(/epoch=(\d+)(?!.*epoch=)/s.exec(text)?.[1] ?? 0)),
  ]
  return {
    clusterList: rolesOf([...list.matchAll(row)].map(([, id, at]) => [at!, id === '0'])),
    topicRoute: rolesOf(
      [...route.matchAll(/(\d+):"([^"]+)"/g)].map(([, id, at]) => [at!, id === '0']),
    ),
    brokerStatus: rolesOf(
      statuses.map((text, place) => {
        const leads =
          /^raftRole\s*: leader$/m.test(text) && /^brokerRole\s*: SYNC_MASTER$/m.test(text)
        return [running[place]!.address, leads]
      }),
    ),
    getBrokerEpoch: rolesOf(
      epochs.map((text) => [
        /^#brokerAddr\s+(\S+)/m.exec(text)?.[1] ?? '',
        /^#brokerId\s+0$/m.test(text),
      ]),
    ),
    terms: [...new Set(terms)],
  }
}

function rolesOf(brokers: readonly (readonly [address: string, leads: boolean])[]): Roles {
  return Object.fromEntries(brokers.map(([at, leads]) => [at, leads ? 'leader' : 'follower']))
}

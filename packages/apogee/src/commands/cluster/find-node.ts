// Finds the node that a word on the command line means: by one of its names, or by its role in a Raft group.
import { didYouMean } from '../../cli/did-you-mean.ts'
import { ClusterError } from './cluster-error.ts'
import { isAtSecondSite } from './cluster-plan.ts'
import { clusterStatus, type NodeStatus } from './cluster-status.ts'
import type { NodeProcess } from './node-process.ts'

/**
 * Verbs of `apogee cluster`. A misspelled verb is parsed as the name of a node, so the error for an unknown node
 * suggests them.
 */
const VERBS = [
  'status',
  'start',
  'stop',
  'kill',
  'pause',
  'resume',
  'logs',
  'add-master',
  'list',
  'replicas',
  'can-stop',
]
/** Matches `leader`, `follower` and `broker-b/leader`. */
const ROLE = /^(?:(.+)\/)?(leader|follower|witness)$/

/**
 * Finds a node by its folder, label, address or dLegerSelfId. Throws CLUSTER_NODE_NOT_FOUND, also for a role: only a node
 * that runs has one, which `findRunningNode` asks for.
 */
export function findNode(processes: readonly NodeProcess[], word: string): NodeProcess {
  const byFolder = processes.find(({ name }) => name === word)
  if (byFolder !== undefined) return byFolder
  const found = processes.filter(
    ({ address, label, node }) =>
      label === word ||
      address === word ||
      (node.kind === 'broker' &&
        (node.memberId === word || (node.isWitness && word === 'witness'))),
  )
  if (found.length === 1) return found[0]!
  if (found.length > 1)
    throw notFound(`${word} matches multiple nodes`, `specify one of ${labelsOf(found)}`)
  if (ROLE.test(word)) {
    const hint = 'use the node name; `apogee cluster status` lists the nodes'
    throw notFound(`a stopped or paused node cannot be selected by a role such as ${word}`, hint)
  }
  const meant = didYouMean(word, [
    ...processes.map(({ label }) => label),
    'leader',
    'follower',
    ...VERBS,
  ])
  const hint = meant === null ? `nodes are ${labelsOf(processes)}` : `did you mean ${meant}?`
  throw notFound(`there is no node ${word}`, hint)
}

/** Finds a node like `findNode`, or by its role: `leader`, `follower`, or `broker-b/leader` among several Raft groups. */
export async function findRunningNode(
  processes: readonly NodeProcess[],
  word: string,
): Promise<NodeProcess> {
  const [, brokerName, role] = ROLE.exec(word) ?? []
  if (role === undefined || processes.some(({ name }) => name === word)) {
    return findNode(processes, word)
  }
  const members = raftGroupOf(processes, brokerName, role)
  const { nodes } = await clusterStatus(members)
  const chosen = withRole(nodes, role)
  const found = members.find(({ name }) => name === chosen?.node)
  if (found !== undefined) return found
  const states = nodes.map(({ name, raftRole, state }) => `${name}: ${raftRole ?? state}`)
  throw new ClusterError(
    'CLUSTER_NODE_STATE',
    `the Raft group has no ${role} now (${states.join(', ')})`,
    {
      hint: 'an election takes a moment, and needs a quorum of the members',
    },
  )
}

/** Like `findRunningNode`, but in a cluster with a standby, `site-1` and `site-2` select all nodes of that site. */
export async function findRunningNodes(
  processes: readonly NodeProcess[],
  word: string,
): Promise<NodeProcess[]> {
  if (!/^site-[12]$/.test(word) || !processes.some(isAtSecondSite))
    return [await findRunningNode(processes, word)]
  const site = processes.filter((one) => isAtSecondSite(one) === (word === 'site-2'))
  const running = site.filter(({ pid }) => pid !== null)
  return running.length > 0 ? running : site
}

/** Returns the first node with this role in the newest term: a deposed leader may not know of its successor yet. */
function withRole(nodes: readonly NodeStatus[], role: string): NodeStatus | undefined {
  return nodes
    .filter(({ raftRole }) => raftRole === role)
    .toSorted((a, b) => (b.term ?? 0) - (a.term ?? 0))[0]
}

/** Returns the members of the named Raft group, or of the only one. */
function raftGroupOf(
  processes: readonly NodeProcess[],
  brokerName: string | undefined,
  role: string,
): NodeProcess[] {
  const raftGroups = Map.groupBy(processes, ({ node }) =>
    node.kind === 'broker' && node.memberId !== null ? node.brokerName : null,
  )
  const names = [...raftGroups.keys()].filter((name) => name !== null)
  if (names.length === 0) {
    throw notFound(
      `the cluster has no Raft group, so it has no ${role}`,
      `nodes are ${labelsOf(processes)}`,
    )
  }
  const hint = `specify one of ${names.map((name) => `${name}/${role}`).join(', ')}`
  if (brokerName === undefined && names.length > 1)
    throw notFound('the cluster has several Raft groups', hint)
  const members = raftGroups.get(brokerName ?? names[0]!)
  if (members === undefined) throw notFound(`there is no Raft group ${brokerName}`, hint)
  return members
}

function labelsOf(processes: readonly NodeProcess[]): string {
  return processes.map(({ label }) => label).join(', ')
}

function notFound(message: string, hint: string): ClusterError {
  return new ClusterError('CLUSTER_NODE_NOT_FOUND', message, { hint })
}

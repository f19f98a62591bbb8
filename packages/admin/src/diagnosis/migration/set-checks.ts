// Judges the facts about one replica set. Pure.

import { shellWord } from '@apogee/base'
import { isDlqTopic } from '@apogee/protocol'
import { isApogee } from '../../operations/broker-identity.ts'
import { firstNames } from '../../operations/first-names.ts'
import { raftMembers } from '../../operations/raft-peers.ts'
import { sendObstacleOf } from '../../operations/send-obstacles.ts'
import { brokerTarget, type Check, ok, problem, skipped, warning } from '../doctor/check.ts'
import { type Need, needsOf, timerCount } from '../needed-messages.ts'
import { CATCH_UP_MS, QUIET_MS } from './collect.ts'
import {
  type Member,
  type OrderedTopic,
  type SettingProblem,
  type StoreFacts,
  topologyOf,
} from './facts.ts'

export type Backlog = Record<Need['kind'] | 'timers' | 'deadLetters', number>

const DRAIN =
  'move their traffic to ordinary topics and delete them, or add a master and drain this one'

export function checkSettings(member: Member, problems: readonly SettingProblem[]): Check[] {
  const target = brokerTarget(member)
  const checks = problems.flatMap(({ code, key, message, severity }) => {
    if (severity === 'info') return []
    const make = severity === 'error' ? problem : warning
    return make('settings', target, `${key}: ${message} [${code}]`)
  })
  return checks.length > 0 ? checks : [ok('settings', target, 'Apogee accepts its settings')]
}

export function checkFeatures({ broker, topics }: StoreFacts, hasLightQueues: boolean): Check[] {
  const name = broker.brokerName
  const having = (key: string, value: string): string[] =>
    [...topics.rows.values()]
      .filter(({ attributes }) => attributes.get(key) === value)
      .map(({ topicName }) => topicName)
  const used = Object.entries({
    'static topics, which Apogee does not support': topics.staticTopics,
    'compacted topics, which Apogee does not support': having('cleanup.policy', 'COMPACTION'),
    'batch queues, which Apogee does not support': having('queue.type', 'BatchCQ'),
  })
  const checks = used
    .filter(([, names]) => names.length > 0)
    .map(([what, names]) =>
      problem('features', name, `has ${what}: ${firstNames(names, ', ')}`, DRAIN),
    )
  const lite = having('message.type', 'LITE')
  if (lite.length > 0) {
    const text = `has lite topics, whose offsets are not checked here: ${firstNames(lite, ', ')}`
    checks.push(warning('features', name, text, 'run their consumers against the copy'))
  }
  if (hasLightQueues) {
    const text = 'has consumers of light message queues (%LMQ%), which Apogee does not support'
    checks.push(problem('features', name, text, DRAIN))
  }
  return checks.length > 0 ? checks : [ok('features', name, 'no topic uses an unsupported feature')]
}

export function usesAcl2({ config }: Member): boolean {
  return ['authenticationEnabled', 'authorizationEnabled'].some((key) => config.get(key) === 'true')
}

/** `imported` has the users of an Apogee member of the set, and is null if there is none yet. */
export function checkUsers(
  master: Member,
  users: readonly string[],
  imported: readonly string[] | null,
): Check {
  const name = master.brokerName
  if (imported === null) {
    const text = `Apogee cannot read its ACL 2.0 users from the store: ${firstNames(users, ', ')}`
    return warning('users', name, text, 'export them before you stop it, as the steps show')
  }
  const known = new Set(imported)
  const missing = users.filter((user) => !known.has(user))
  if (missing.length === 0) return ok('users', name, 'its Apogee replica has all users')
  const hint = `run \`apogee access import --from ${shellWord(master.address)}\``
  return problem(
    'users',
    name,
    `its Apogee replica lacks users: ${firstNames(missing, ', ')}`,
    hint,
  )
}

/** Finds members that are down. Apache's NameServer forgets them, so only the settings reveal them. */
export function checkMembers(master: Member, members: readonly Member[]): Check[] {
  const { brokerName: name, config } = master
  const topology = topologyOf(members)
  const isSync = config.get('brokerRole') === 'SYNC_MASTER'
  const replicas = Math.max(isSync ? 2 : 1, Number(config.get('totalReplicas') ?? 1))
  const peers = master.runtime?.get('raftMembers') ?? config.get('dLegerPeers')
  const witnesses = master.runtime?.get('raftWitnessesConnected')?.split(',').filter(Boolean) ?? []
  const isGroup = topology === 'dledger' || topology === 'raft'
  const expected = isGroup ? raftMembers(peers).size - witnesses.length : replicas
  if (members.length < expected && topology !== 'controller') {
    const text = `has ${members.length} of the ${expected} members that its settings require`
    return [
      problem(
        'replication',
        name,
        text,
        'start the missing members, or correct brokerRole, totalReplicas or dLegerPeers',
      ),
    ]
  }
  const sizes = new Set(members.map((one) => one.config.get('mappedFileSizeCommitLog')))
  if (sizes.size > 1 && !members.some(({ runtime }) => isApogee(runtime))) {
    const text = `its members differ in mappedFileSizeCommitLog: ${[...sizes].join(', ')}`
    return [problem('replication', name, text, "rebuild the replicas with the master's size")]
  }
  const hasApacheSlave = members.some((one) => one !== master && !isApogee(one.runtime))
  if (topology !== 'master-slave' || !isSync || members.length > 2 || !hasApacheSlave) return []
  const text =
    'is a SYNC_MASTER with one slave: sends may not return SEND_OK while that is replaced'
  return [warning('replication', name, text, 'add a second slave if producers cannot accept this')]
}

/** Reports an Apogee replica that would reject sends once it has replaced Apache's master. */
export function checkSuccessor(replica: Member, nowMs: number): Check[] {
  if (replica.brokerId === 0 || !isApogee(replica.runtime)) return []
  const obstacle = sendObstacleOf(replica, { config: replica.config, nowMs })
  if (obstacle === null) return []
  const text = `would reject sends as the master, because ${obstacle.reason}`
  const target = brokerTarget(replica)
  // A copy of a drained master's file has brokerPermission=4, and the promotion restarts the broker.
  return obstacle.kind === 'setting'
    ? [warning('replication', target, text, 'change that setting when you promote it')]
    : [problem('replication', target, text, 'free disk space, or repair its disk')]
}

export function checkCaughtUp(replica: Member, missing: readonly string[]): Check {
  const target = brokerTarget(replica)
  if (missing.length === 0) return ok('replication', target, 'has caught up with its master')
  const text = `after ${CATCH_UP_MS / 1000} s, it still lacks ${firstNames(missing, ', ')}`
  return problem('replication', target, text, 'repeat the check; if this persists, see its log')
}

/** `isLastCheck`: the master stops before the steps run this check again. */
export function checkOrder(
  name: string,
  topics: readonly OrderedTopic[],
  silentGroups: readonly string[],
  isLastCheck: boolean,
): Check[] {
  const kinds = Map.groupBy(topics, ({ isActive, remapsTo }) => {
    if (remapsTo.length === 0) return ok
    return isActive && isLastCheck ? problem : warning
  })
  const checks = [...kinds].map(([make, all]) => {
    const list = firstNames(
      all.map(({ reasons, topic }) => `${topic} (${firstNames(reasons, ', ')})`),
      ', ',
    )
    if (make === ok) return ok('order', name, `stopping it moves no sharding key of ${list}`)
    const others = firstNames([...new Set(all.flatMap(({ remapsTo }) => remapsTo))], ', ')
    const hint = `pause their producers from ${QUIET_MS / 1000} s before the last check until the master is back in their routes, or fix their queues with \`apogee admin updateOrderConf\` and orderMessageEnable=true on the NameServers`
    return make(
      'order',
      name,
      `stopping it remaps sharding keys to ${others}, which can reorder ${list}`,
      hint,
    )
  })
  if (silentGroups.length > 0) {
    const text = `these groups did not report whether they consume in order: ${firstNames(silentGroups, ', ')}`
    const hint =
      'repeat the check, or mark an orderly group with `apogee admin updateSubGroup -o true`'
    checks.push((isLastCheck ? skipped : warning)('order', name, text, hint))
  }
  return checks.length > 0 ? checks : [ok('order', name, 'no ordered topic was found')]
}

export function backlogOf({ broker, progress, queues }: StoreFacts): Backlog {
  const timers = timerCount(broker.runtime)
  const backlog = {
    unread: 0,
    retries: 0,
    delayed: 0,
    timers,
    transactions: 0,
    pop: 0,
    deadLetters: 0,
  }
  for (const queue of queues.values()) {
    if (isDlqTopic(queue.topic)) backlog.deadLetters += queue.max - queue.min
    else for (const { from, kind } of needsOf(queue, progress)) backlog[kind] += queue.max - from
  }
  return backlog
}

export function backlogText(backlog: Backlog): string {
  const { deadLetters, delayed, pop, retries, timers, transactions, unread } = backlog
  return `${unread} unread, ${retries} retries, ${delayed} delayed, ${timers} timers, up to ${transactions} open transactions, ${pop} POP records, ${deadLetters} dead letters`
}

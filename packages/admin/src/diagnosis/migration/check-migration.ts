// Runs `apogee migrate check`. A server that fails becomes a skipped check, which does not pass.

import { RequestCode, ROCKSDB_SETTINGS } from '@apogee/protocol'
import type { Admin } from '../../admin.ts'
import { AdminError, AdminErrorCode, problemOf } from '../../admin-error.ts'
import { inParallel } from '../../operations/answers.ts'
import { isApogee, softwareOf } from '../../operations/broker-identity.ts'
import { configAt } from '../../operations/server-config.ts'
import type { BrokerTarget } from '../../operations/where.ts'
import { brokerTarget, type Check, ok, problem, skipped, warning } from '../doctor/check.ts'
import { type ExamineDeps, examine } from '../doctor/examine.ts'
import { checkServerSettings, checkUnsupportedSettings } from '../doctor/settings-checks.ts'
import {
  awaitReplica,
  hasLightQueues,
  readClients,
  readMember,
  readOrderedTopics,
  readStore,
} from './collect.ts'
import { readComparison } from './collect-copy.ts'
import { checkCopy } from './copy-checks.ts'
import {
  type Attempt,
  isElected,
  type Member,
  type NameserverFacts,
  type NewConfig,
  type OldStore,
  type OrderedTopic,
  type SettingProblem,
  type StoreFacts,
  type Topology,
  topologyOf,
} from './facts.ts'
import { checkOldStore, checkUncompared } from './old-store-checks.ts'
import { checkRocksDb } from './rocksdb-checks.ts'
import {
  type Backlog,
  backlogOf,
  backlogText,
  checkCaughtUp,
  checkFeatures,
  checkMembers,
  checkOrder,
  checkSettings,
  checkSuccessor,
  checkUsers,
  usesAcl2,
} from './set-checks.ts'
import { checkNewConfig, checkReplicaSettings } from './setting-checks.ts'
import type { Situation, Step } from './step-parts.ts'
import { isLastCheck, stepsOf, stepsWithoutMaster } from './steps.ts'
import { type ClientVersion, checkClients, clientVersions } from './tested-clients.ts'

export interface MigrationDeps extends ExamineDeps {
  readonly brokerName?: string | undefined
  /** Connected to the NameServer of a copy. */
  readonly copy?: Admin | undefined
  readonly newConfig?: NewConfig | undefined
  readonly oldStore?: OldStore | undefined
  /** The file of an Apache proxy, which cannot be asked for its settings. */
  readonly proxyConfig?: { path: string; unsupported: ReadonlyMap<string, string> } | undefined
  /** The options that select this cluster, for the printed commands. */
  readonly connection: readonly string[]
  /** Judges the settings that a running Apache broker reports. */
  readonly judgeSettings: (config: ReadonlyMap<string, string>) => readonly SettingProblem[]
}

/** A field is null if it could not be read. */
export interface SetReport {
  readonly brokerName: string
  readonly topology: Topology
  readonly members: readonly { brokerId: number; address: string; software: string | null }[]
  readonly backlog: Backlog | null
  readonly orderedTopics: readonly OrderedTopic[] | null
  readonly clients: readonly ClientVersion[] | null
  readonly steps: readonly Step[]
  /** The number of the next step; null if this set has none. */
  readonly nextStep: number | null
}

export interface MigrationReport {
  /** Whether every check ran, and none found a problem. */
  readonly ok: boolean
  readonly checks: readonly Check[]
  readonly sets: readonly SetReport[]
}

interface Run extends MigrationDeps {
  readonly checks: Check[]
  readonly attempt: Attempt
}

/** `doctor` skips these checks when an address is not meant for this machine, or is not reported. */
const OPTIONAL = /^(?:fast-port|(?:external|internal|stable|proxy)-address)$/
/** These findings matter for other replica sets too, because they take the traffic of a stopped set. */
const AVAILABILITY = /^(?:master|broker-address|keys)$/
/** With a problem of these kinds, Apogee cannot take over the data. */
const BLOCKING = /^(?:settings|features)$/

/** Rejects with ADMIN_BROKER_NOT_FOUND if `brokerName` is not registered. */
export async function checkMigration(deps: MigrationDeps): Promise<MigrationReport> {
  const checks: Check[] = []
  const attempt: Attempt = (id, target, read) =>
    read().catch((error: unknown) => {
      const { code, message } = problemOf(target, error)
      checks.push(skipped(id, target, `could not be checked (${id}): ${message} [${code}]`))
      return null
    })
  const sets = await checkCluster({ ...deps, checks, attempt })
  const passes = checks.every(({ status }) => status === 'ok' || status === 'warning')
  return { ok: passes && sets.length > 0, checks, sets }
}

async function checkCluster(run: Run): Promise<SetReport[]> {
  const { admin, attempt, checks, copy } = run
  const brokers = await attempt('cluster', 'cluster', () => admin.cluster.brokers())
  if (brokers === null) return []
  const copies = copy && (await attempt('copy', 'copy', () => copy.cluster.targets({})))
  const names = selectedNames(run, brokers, copies ?? [])
  const selected = brokers.filter(({ brokerName }) => brokerName === run.brokerName)
  if (run.oldStore && awaitsPromotion(selected, run.oldStore))
    return await checkSuccessors(run, selected, run.oldStore)
  const [members, nameservers, findings] = await Promise.all([
    inParallel(brokers, (one) =>
      attempt('settings', brokerTarget(one), () => readMember(admin, one)),
    ),
    readNameservers(run),
    attempt('cluster', 'cluster', () => examine(run)),
  ])
  const others = new Set(brokers.map((one) => one.brokerName).filter((one) => !names.includes(one)))
  for (const check of findings ?? []) {
    const { id, status, target } = check
    if (status === 'ok' || (status === 'skipped' && OPTIONAL.test(id))) continue
    // Mixed versions are the purpose of a migration.
    if (id === 'versions') continue
    // A file for Apache's lite topics has this setting, and a rollback needs it. `features` finds light message queues.
    if (id === 'settings' && check.message.startsWith('enableMultiDispatch=')) continue
    if (AVAILABILITY.test(id) || !others.has(target.split(/[/, ]/)[0]!)) checks.push(check)
  }
  for (const { address, config } of nameservers.filter((one) => !one.isApogee))
    checks.push(...checkServerSettings(address, config))
  if (run.proxyConfig)
    checks.push(...checkServerSettings(run.proxyConfig.path, run.proxyConfig.unsupported))
  const isClusterMigrated = members.every((one) => isApogee(one?.runtime ?? null))
  if (isClusterMigrated) checks.push(...checkNameservers(nameservers))
  const sets: SetReport[] = []
  for (const name of names) {
    const set = members.filter((one) => one !== null).filter((one) => one.brokerName === name)
    const master = set.find(({ brokerId }) => brokerId === 0)
    const count = brokers.filter((one) => one.brokerName === name).length
    if (master === undefined || set.length < count) {
      checks.push(skipped('master', name, 'has no steps until its master and replicas respond'))
      continue
    }
    const copied = copies ? await readCopy(run, set, copies) : null
    const { connection } = run
    const situation = { master, members: set, nameservers, connection, isClusterMigrated }
    sets.push(await checkSet(run, situation, copied, brokers))
  }
  return sets
}

/** Without a broker name, a copy selects the replica sets that it contains. */
function selectedNames(
  { brokerName }: Run,
  brokers: readonly BrokerTarget[],
  copies: readonly BrokerTarget[],
): string[] {
  const names = [...new Set(brokers.map((one) => one.brokerName))]
  const copied = names.filter((name) => copies.some((one) => one.brokerName === name))
  if (brokerName === undefined) return copied.length > 0 ? copied : names
  if (names.includes(brokerName)) return [brokerName]
  const hint = `registered brokers: ${names.join(', ') || 'none'}`
  const message = `no broker named ${brokerName} is registered`
  throw new AdminError(AdminErrorCode.BROKER_NOT_FOUND, message, { hint })
}

async function readNameservers({ admin: { transport }, attempt }: Run): Promise<NameserverFacts[]> {
  const all = await inParallel(await transport.allNamesrvs(), (address) =>
    attempt('nameserver', address, async () => {
      const config = await configAt(transport, address, RequestCode.GET_NAMESRV_CONFIG)
      return { address, config, isApogee: config.has('accessControlDryRun') }
    }),
  )
  return all.filter((one) => one !== null)
}

function checkNameservers([first, ...others]: readonly NameserverFacts[]): Check[] {
  if (first === undefined || first.isApogee || others.length > 0) return []
  const text = 'is the only NameServer given: while it is replaced, starting clients find no routes'
  return [warning('nameserver', first.address, text, 'list all NameServers in -n, or add one')]
}

async function readCopy(
  { attempt, checks, copy }: Run,
  set: readonly Member[],
  copies: readonly BrokerTarget[],
): Promise<StoreFacts | null> {
  const { brokerName } = set[0]!
  const target = `copy of ${brokerName}`
  const found = copies.find((one) => one.brokerName === brokerName)
  if (found !== undefined && !set.some(({ address }) => address === found.address))
    return await attempt('copy', target, async () =>
      readStore(copy!, await readMember(copy!, found)),
    )
  const text = found ? `is the production broker ${found.address}` : 'is not registered'
  checks.push(
    problem('copy', target, text, "--against requires the address of the copy's own NameServer"),
  )
  return null
}

async function checkSet(
  run: Run,
  situation: Omit<Situation, 'hasCopy' | 'isBlocked'>,
  copied: StoreFacts | null,
  brokers: readonly BrokerTarget[],
): Promise<SetReport> {
  const { admin, attempt, checks } = run
  const { master, members } = situation
  const name = master.brokerName
  const first = checks.length
  const { usesRocksDb } = checkApacheSettings(run, master, members)
  checks.push(...checkMembers(master, members), ...checkReplicaSettings(master, members))
  if (run.newConfig) checks.push(...checkNewConfig(run.newConfig, master, members))
  const store = await attempt('backlog', name, () => readStore(admin, master))
  const backlog = store && backlogOf(store)
  if (backlog !== null) checks.push(ok('backlog', name, backlogText(backlog)))
  const hasCopy = store !== null && copied !== null && (await compare(run, store, copied))
  if (store !== null) await checkStore(run, store, members)
  const isMigrating =
    !situation.isClusterMigrated || situation.nameservers.some((one) => !one.isApogee)
  if (run.oldStore) await compareOldStore(run, master, run.oldStore)
  else if (topologyOf(members) === 'raft')
    await attempt('old-store', name, async () =>
      checks.push(await checkUncompared(admin, master, isMigrating)),
    )
  const isBlocked = checks
    .slice(first)
    .some(({ id, status }) => status === 'problem' && BLOCKING.test(id))
  // A new file belongs to the step after the rehearsal.
  const steps = stepsOf({
    ...situation,
    isBlocked,
    usesRocksDb,
    hasCopy: hasCopy || run.newConfig !== undefined,
  })
  const clients = store && (await attempt('clients', name, () => readClients(admin, store)))
  const orderedTopics =
    clients &&
    (await attempt('order', name, () => readOrderedTopics(admin, store, clients, run.now())))
  if (clients !== null) checks.push(...checkClients(name, clients))
  // Keys can move only to another master.
  const mayRemap = isLastCheck(steps) && brokers.some((one) => one.brokerName !== name)
  if (clients !== null && orderedTopics !== null && !isApogee(master.runtime))
    checks.push(...checkOrder(name, orderedTopics, clients.silentGroups, mayRemap))
  return {
    brokerName: name,
    topology: topologyOf(members),
    members: members.map(summaryOf),
    backlog,
    orderedTopics,
    clients: clients && clientVersions(clients),
    steps,
    nextStep: steps.find(({ isNext }) => isNext)?.number ?? null,
  }
}

function summaryOf({ address, brokerId, runtime }: Member): SetReport['members'][number] {
  return { brokerId, address, software: softwareOf(runtime) }
}

/** RocksDB is no obstacle where an Apogee slave can follow the master. */
function checkApacheSettings(
  run: Run,
  master: Member,
  members: readonly Member[],
): { usesRocksDb: boolean } {
  const takesSlaves =
    !isApogee(master.runtime) && ['single', 'master-slave'].includes(topologyOf(members))
  const isBypassed = ({ key, severity }: SettingProblem): boolean =>
    takesSlaves && severity === 'error' && ROCKSDB_SETTINGS.includes(key)
  let usesRocksDb = false
  for (const member of members.filter(({ runtime }) => !isApogee(runtime))) {
    const problems = run.judgeSettings(member.config)
    usesRocksDb ||= problems.some(isBypassed)
    run.checks.push(
      ...checkSettings(
        member,
        problems.filter((one) => !isBypassed(one)),
      ),
      ...checkUnsupportedSettings(member),
    )
  }
  return { usesRocksDb }
}

function awaitsPromotion(set: readonly BrokerTarget[], { config }: OldStore): boolean {
  return !isElected(config) && set.length > 0 && set.every(({ brokerId }) => brokerId !== 0)
}

/** Compares the slaves of a stopped master with its store. Writes are paused, so nothing else is checked. */
async function checkSuccessors(
  run: Run,
  slaves: readonly BrokerTarget[],
  old: OldStore,
): Promise<SetReport[]> {
  const { brokerName } = slaves[0]!
  const members = await run.attempt('old-store', brokerName, () =>
    inParallel(slaves, (one) => readMember(run.admin, one)),
  )
  if (members === null) return []
  for (const one of members) await compareOldStore(run, one, old)
  run.checks.push(...members.flatMap((one) => checkSuccessor(one, run.now())))
  const successor = members.find(({ runtime }) => isApogee(runtime))
  if (successor === undefined) return []
  const steps = stepsWithoutMaster(successor, old.config)
  const unread = { backlog: null, orderedTopics: null, clients: null }
  return [
    {
      brokerName,
      topology: 'master-slave',
      members: members.map(summaryOf),
      ...unread,
      steps,
      nextStep: 1,
    },
  ]
}

/** Returns whether the copy passes. */
async function compare(run: Run, store: StoreFacts, copied: StoreFacts): Promise<boolean> {
  const admins = { source: run.admin, copy: run.copy! }
  const found = await run.attempt('copy', `copy of ${store.broker.brokerName}`, async () =>
    checkCopy(await readComparison(admins, store, copied, run.now())),
  )
  run.checks.push(...(found ?? []))
  return found?.every(({ status }) => status !== 'problem') ?? false
}

async function compareOldStore(run: Run, broker: Member, old: OldStore): Promise<void> {
  await run.attempt('old-store', brokerTarget(broker), async () =>
    run.checks.push(...(await checkOldStore(run.admin, broker, old, run.now()))),
  )
}

async function checkStore(run: Run, store: StoreFacts, members: readonly Member[]): Promise<void> {
  const { admin, attempt, checks } = run
  const master = store.broker
  const replicas = members.filter((one) => one !== master)
  await inParallel(replicas, (one) =>
    attempt('replication', brokerTarget(one), async () =>
      checks.push(checkCaughtUp(one, await awaitReplica(admin, store, one))),
    ),
  )
  if (isApogee(master.runtime)) return
  checks.push(...replicas.flatMap((one) => checkSuccessor(one, run.now())))
  await attempt('features', master.brokerName, async () =>
    checks.push(...checkFeatures(store, await hasLightQueues(admin, master))),
  )
  await attempt('rocksdb', master.brokerName, async () =>
    checks.push(...(await checkRocksDb(admin, master, run.now()))),
  )
  if (!usesAcl2(master)) return
  const usersOf = async ({ address }: Member): Promise<string[]> =>
    (await admin.users.list({ brokerAddr: address })).map((user) => user.name)
  const successor = replicas.find(({ runtime }) => isApogee(runtime))
  await attempt('users', master.brokerName, async () =>
    checks.push(
      checkUsers(master, await usersOf(master), successor ? await usersOf(successor) : null),
    ),
  )
}

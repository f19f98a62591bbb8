// The types, commands and steps that the migration paths share. Pure.
import { shellWord } from '@apogee/base'
import { parseAddress } from '@apogee/remoting'
import { softwareOf } from '../../operations/broker-identity.ts'
import type { Member, NameserverFacts } from './facts.ts'
import { usesAcl2 } from './set-checks.ts'

export type StepId =
  | 'check'
  | 'copy'
  | 'restore'
  | 'start-copy'
  | 'compare'
  | 'configure'
  | 'replace-slaves'
  | 'convert-ahead'
  | 'stop'
  | 'replace-master'
  | 'check-again'
  | 'add-slaves'
  | 'resolve'
  | 'nameservers'

export interface StepCommand {
  /** The address of the server on whose machine it runs; null for any machine. */
  readonly on: string | null
  /** Quoted for a POSIX shell. */
  readonly line: string
}

export interface Step {
  readonly number: number
  readonly id: StepId
  readonly text: string
  readonly commands: readonly StepCommand[]
  readonly isNext: boolean
}

export interface Situation {
  readonly master: Member
  /** Including the master. */
  readonly members: readonly Member[]
  readonly nameservers: readonly NameserverFacts[]
  /** The options that select this cluster on the command line. */
  readonly connection: readonly string[]
  readonly hasCopy: boolean
  /** Whether a setting or feature keeps Apogee from taking over the data. */
  readonly isBlocked?: boolean
  readonly usesRocksDb?: boolean
  /** Whether every broker of the cluster runs Apogee. */
  readonly isClusterMigrated: boolean
}

export type Draft = readonly [id: StepId, text: string, ...commands: StepCommand[]]

const COPY_PORT = '29876'
export const NEW_CONF = 'apogee-broker.conf'

export function run(server: { address: string } | null, ...words: string[]): StepCommand {
  return { on: server?.address ?? null, line: ['apogee', ...words].map(shellWord).join(' ') }
}

export function checkCommand(
  { connection, master }: Situation,
  on: Member | null = null,
  ...more: string[]
): StepCommand {
  return run(on, 'migrate', 'check', ...connection, '-b', master.brokerName, ...more)
}

/** Most versions of Apache's broker do not report the path of their file. */
export function confOf({ config }: Member): string {
  return config.get('brokerConfigPath') || 'broker.conf'
}

export function storeOf({ config }: Member): string {
  return (config.get('storePathRootDir') ?? 'store').replace(/\/+$/, '')
}

export function storesText(members: readonly Member[]): string {
  return members.map((one) => `${storeOf(one)} on ${one.address}`).join(', ')
}

export function rehearsalSteps(situation: Situation, on: Member | null, store: string): Draft[] {
  const compare = checkCommand(situation, on, '--against', `127.0.0.1:${COPY_PORT}`)
  return [
    [
      'start-copy',
      'Start the isolated copy.',
      run(on, 'start', '--store', store, '--namesrv-port', COPY_PORT),
    ],
    [
      'compare',
      'Compare the copy with production, then try your applications on it, and stop it.',
      compare,
    ],
  ]
}

/** Returns the command that saves or restores ACL 2.0 users, if there are any. */
export function users(
  { connection, master }: Situation,
  direction: 'save' | 'restore',
): StepCommand[] {
  if (!usesAcl2(master)) return []
  const source = direction === 'save' ? ['--from', master.address, '--to-file'] : ['--from-file']
  return [
    run(null, 'access', 'import', ...connection, ...source, `./users-${master.brokerName}.json`),
  ]
}

/** The settings whose default would rename the broker, make it unreachable, or prevent its start or a rollback. */
export function requiredSettings({ master, members }: Situation, withPeers: boolean): string {
  const hosts = members.flatMap(({ address, config }) => [
    parseAddress(address)?.host,
    config.get('brokerIP2'),
  ])
  const peers = withPeers ? [`haAllowedPeers=${[...new Set(hosts)].filter(Boolean).join(',')}`] : []
  // RocketMQ 4 cannot read batched transaction outcomes.
  const old = softwareOf(master.runtime)?.startsWith('RocketMQ 4')
    ? ['transactionOpBatchInterval=0']
    : []
  const mayAct = members.some(({ config }) => config.get('enableSlaveActingMaster') === 'true')
  const acting = mayAct ? ['startWithoutActingMaster=true'] : []
  return `${[`brokerName=${master.brokerName}`, ...peers, ...old, ...acting].join(', ')} and its own brokerIP1`
}

export function slowStopText({ runtime }: Member): string {
  if (!softwareOf(runtime)?.startsWith('RocketMQ 5')) return ''
  return ' RocketMQ 5 can take a minute to exit, so first see docs/operating/migrating.md#stopping-rocketmq-5-quickly.'
}

export function backupSteps(situation: Situation): Draft[] {
  const { connection, master } = situation
  const name = master.brokerName
  const [backup, copy] = [`./backup-${name}`, `./rehearsal-${name}`]
  return [
    [
      'copy',
      'Back up the running master.',
      run(null, 'backup', ...connection, '-b', name, '--to', backup),
    ],
    ['restore', 'Restore the backup.', run(null, 'restore', backup, '--store', copy)],
    ...rehearsalSteps(situation, null, copy),
  ]
}

export function fileChecks(situation: Situation, member: Member, file: string): StepCommand[] {
  return [
    run(member, 'config', 'check', file),
    checkCommand(situation, member, '--new-config', file),
  ]
}

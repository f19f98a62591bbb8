// The steps of docs/operating/migrating.md, with the names and paths of one replica set. Pure.
import { shellWord } from '@apogee/base'
import { parseAddress } from '@apogee/remoting'
import { isApogee, softwareOf } from '../../operations/broker-identity.ts'
import { type Member, type NameserverFacts, topologyOf } from './facts.ts'
import { usesAcl2 } from './set-checks.ts'

type StepId =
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
  | 'nameservers'

interface StepCommand {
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
  /** Whether every broker of the cluster runs Apogee. */
  readonly isClusterMigrated: boolean
}

type Draft = readonly [id: StepId, text: string, ...commands: StepCommand[]]

const COPY_PORT = '29876'
const NEW_CONF = 'apogee-broker.conf'

export function stepsOf(situation: Situation): Step[] {
  const next = nextOf(situation)
  return [...draftsOf(situation), nameserverStep(situation)].map(([id, text, ...commands], at) => {
    return { number: at + 1, id, text, commands, isNext: id === next }
  })
}

/** Whether the master stops before the steps run `migrate check` again. */
export function isLastCheck(steps: readonly Step[]): boolean {
  const next = steps.findIndex(({ isNext }) => isNext)
  const ends: StepId[] = ['compare', 'check-again', 'replace-master']
  return next >= 0 && steps.slice(next).find(({ id }) => ends.includes(id))?.id === 'replace-master'
}

function nextOf(situation: Situation): StepId | null {
  const { hasCopy, isClusterMigrated, master, members, nameservers } = situation
  const apache = members.filter(({ runtime }) => !isApogee(runtime))
  if (apache.length === 0)
    return isClusterMigrated && nameservers.some((one) => !one.isApogee) ? 'nameservers' : null
  if (apache.length === members.length)
    return hasCopy || topologyOf(members) === 'controller' ? 'configure' : 'copy'
  return apache.some((one) => one !== master) ? 'replace-slaves' : 'replace-master'
}

function draftsOf(situation: Situation): Draft[] {
  const first: Draft = ['check', 'Check the replica set.', checkCommand(situation)]
  if (situation.members.every(({ runtime }) => isApogee(runtime))) return [first]
  const topology = topologyOf(situation.members)
  if (topology === 'dledger') return [first, ...dledgerSteps(situation)]
  return [first, ...(topology === 'controller' ? controllerSteps : inPlaceSteps)(situation)]
}

function run(server: { address: string } | null, ...words: string[]): StepCommand {
  return { on: server?.address ?? null, line: ['apogee', ...words].map(shellWord).join(' ') }
}

function checkCommand({ connection, master }: Situation, ...more: string[]): StepCommand {
  return run(null, 'migrate', 'check', ...connection, '-b', master.brokerName, ...more)
}

/** Most versions of Apache's broker do not report the path of their file. */
function confOf({ config }: Member): string {
  return config.get('brokerConfigPath') || 'broker.conf'
}

function storeOf({ config }: Member): string {
  return (config.get('storePathRootDir') ?? 'store').replace(/\/+$/, '')
}

function storesText(members: readonly Member[]): string {
  return members.map((one) => `${storeOf(one)} on ${one.address}`).join(', ')
}

function rehearsalSteps(situation: Situation, on: Member | null, store: string): Draft[] {
  const compare = checkCommand(situation, '--against', `127.0.0.1:${COPY_PORT}`)
  return [
    [
      'start-copy',
      'Start the isolated copy.',
      run(on, 'start', '--store', store, '--namesrv-port', COPY_PORT),
    ],
    [
      'compare',
      'Compare the copy with production, and then try your applications on it.',
      { ...compare, on: on?.address ?? null },
    ],
  ]
}

/** Returns the command that saves or restores ACL 2.0 users, if there are any. */
function users({ connection, master }: Situation, direction: 'save' | 'restore'): StepCommand[] {
  if (!usesAcl2(master)) return []
  const source = direction === 'save' ? ['--from', master.address, '--to-file'] : ['--from-file']
  return [
    run(null, 'access', 'import', ...connection, ...source, `./users-${master.brokerName}.json`),
  ]
}

/** The settings whose default in Apogee would rename the broker, make it unreachable, or prevent a rollback. */
function requiredSettings({ master, members }: Situation, withPeers: boolean): string {
  const hosts = members.flatMap(({ address, config }) => [
    parseAddress(address)?.host,
    config.get('brokerIP2'),
  ])
  const peers = withPeers ? [`haAllowedPeers=${[...new Set(hosts)].filter(Boolean).join(',')}`] : []
  // RocketMQ 4 cannot read batched transaction outcomes.
  const old = softwareOf(master.runtime)?.startsWith('RocketMQ 4')
    ? ['transactionOpBatchInterval=0']
    : []
  return `${[`brokerName=${master.brokerName}`, ...peers, ...old].join(', ')} and its own brokerIP1`
}

function inPlaceSteps(situation: Situation): Draft[] {
  const { connection, master, members } = situation
  const name = master.brokerName
  const slaves = members.filter((one) => one !== master)
  const [backup, copy] = [`./backup-${name}`, `./rehearsal-${name}`]
  const start = (one: Member): StepCommand => run(one, 'broker', '-c', confOf(one))
  const left = slaves.filter(({ runtime }) => !isApogee(runtime))
  const shown = left.length > 0 ? left : slaves
  const slaveSteps: Draft[] = [
    [
      'replace-slaves',
      `Stop each slave with SIGTERM, one at a time, and start Apogee on its store (${storesText(shown)}).`,
      ...shown.map(start),
      ...users(situation, 'restore'),
    ],
    ['check-again', 'Check that the slaves have caught up.', checkCommand(situation)],
  ]
  return [
    [
      'copy',
      'Back up the running master.',
      run(null, 'backup', ...connection, '-b', name, '--to', backup),
    ],
    ['restore', 'Restore the backup.', run(null, 'restore', backup, '--store', copy)],
    ...rehearsalSteps(situation, null, copy),
    [
      'configure',
      `Check each broker's file and store. The file must set ${requiredSettings(situation, slaves.length > 0)}.`,
      ...members.map((one) => run(one, 'config', 'check', confOf(one))),
      ...users(situation, 'save'),
    ],
    ...(slaves.length > 0 ? slaveSteps : []),
    [
      'replace-master',
      `Stop the master with SIGTERM, wait for it to exit, and start Apogee on its store (${storesText([master])}).${slowStopText(master)}`,
      start(master),
      ...users(situation, 'restore'),
    ],
  ]
}

function dledgerSteps(situation: Situation): Draft[] {
  const { master, members } = situation
  const copy = `${storeOf(master)}-rehearsal`
  const convert = (one: Member, to: string, ...more: string[]): StepCommand =>
    run(one, 'store', 'convert', '-c', confOf(one), '--to', to, ...more)
  const targetOf = (one: Member): string => `${storeOf(one)}-apogee`
  const finish = members.map((one) => {
    const line = `${convert(one, targetOf(one)).line} && ${run(one, 'broker', '-c', NEW_CONF).line}`
    return { on: one.address, line }
  })
  return [
    ['copy', "Convert a copy of the running leader's store.", convert(master, copy, '--rehearsal')],
    ...rehearsalSteps(situation, master, copy),
    configureStep(
      situation,
      'Set storePathRootDir to the --to directory of the next step, and remove storePathCommitLog and storePathDLedgerCommitLog.',
    ),
    [
      'convert-ahead',
      'Convert each store while Apache runs. Repeat this just before the stop.',
      ...members.map((one) => convert(one, targetOf(one), '--ahead')),
    ],
    stopStep(situation),
    [
      'replace-master',
      'Finish the conversion and start Apogee on all members.',
      ...finish,
      ...users(situation, 'restore'),
    ],
    [
      'check-again',
      'Check the Raft group. Keep the old stores until it passes.',
      checkCommand(situation),
    ],
  ]
}

function controllerSteps(situation: Situation): Draft[] {
  const { master, members } = situation
  return [
    configureStep(
      situation,
      'Replace enableControllerMode, controllerAddr, allAckInSyncStateSet, brokerId and brokerRole with the settings of a Raft group of three, of which one can be a witness. Give each slave a new, empty store.',
    ),
    stopStep(situation),
    [
      'replace-master',
      `Start Apogee on the master's store (${storesText([master])}), and then the other members.`,
      ...members.map((one) => run(one, 'broker', '-c', NEW_CONF)),
      ...users(situation, 'restore'),
    ],
    [
      'check-again',
      "Check the Raft group. Keep the slaves' old stores until it passes.",
      checkCommand(situation),
    ],
  ]
}

function configureStep(situation: Situation, changes: string): Draft {
  const text = `Copy each member's file to ${NEW_CONF}. ${changes} The file must set ${requiredSettings(situation, false)}.`
  const checks = situation.members.map((one) => run(one, 'config', 'check', NEW_CONF))
  return ['configure', text, ...checks, ...users(situation, 'save')]
}

function slowStopText({ runtime }: Member): string {
  if (!softwareOf(runtime)?.startsWith('RocketMQ 5')) return ''
  return ' RocketMQ 5 can take a minute to exit, so first see docs/operating/migrating.md#stopping-rocketmq-5-quickly.'
}

function stopStep({ master, members }: Situation): Draft {
  const order = [...members.filter((one) => one !== master), master].map(({ address }) => address)
  return [
    'stop',
    `Send SIGTERM in this order, without a pause, and wait for all to exit: ${order.join(', ')}.${slowStopText(master)}`,
  ]
}

function nameserverStep({ nameservers }: Situation): Draft {
  const apache = nameservers.filter((one) => !one.isApogee)
  if (apache.length === 0) return ['nameservers', 'The NameServers already run Apogee.']
  const kept = apache.map(({ address, config }) => {
    const keys = ['listenPort', 'kvConfigPath', 'orderMessageEnable'].filter((key) =>
      config.has(key),
    )
    return `${keys.map((key) => `${key}=${config.get(key)}`).join(', ')} on ${address}`
  })
  return [
    'nameservers',
    `After the last replica set, replace the NameServers one at a time, and wait until each lists all brokers. Set ${kept.join('; ')}.`,
    ...apache.map((one) =>
      run(
        one,
        'namesrv',
        '-c',
        'namesrv.conf',
        '--host',
        one.config.get('bindAddress') || '0.0.0.0',
      ),
    ),
  ]
}

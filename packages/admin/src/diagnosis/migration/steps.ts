// The steps of docs/operating/migrating.md, with the names and paths of one replica set. Pure.
import { isWriteable } from '@apogee/protocol'
import { isApogee } from '../../operations/broker-identity.ts'
import { type Member, topologyOf } from './facts.ts'
import { controllerSteps, dledgerSteps } from './group-steps.ts'
import { promoteStep, promotionSteps } from './promotion-steps.ts'
import {
  backupSteps,
  checkCommand,
  confOf,
  type Draft,
  fileChecks,
  requiredSettings,
  run,
  type Situation,
  type Step,
  type StepCommand,
  type StepId,
  slowStopText,
  storesText,
  users,
} from './step-parts.ts'

const RESOLVE =
  'Resolve the problems with settings and features, and check again for the remaining steps. If that is not possible, see docs/operating/migrating.md#method-a-add-and-drain.'

export function stepsOf(situation: Situation): Step[] {
  return numbered([...draftsOf(situation), nameserverStep(situation)], nextOf(situation))
}

/** The step for a set whose master has been stopped for a promotion. */
export function stepsWithoutMaster(successor: Member, master: ReadonlyMap<string, string>): Step[] {
  return numbered([promoteStep(successor, master)], 'replace-master')
}

function numbered(drafts: readonly Draft[], next: StepId | null): Step[] {
  return drafts.map(([id, text, ...commands], at) => {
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
  if (situation.isBlocked) return 'resolve'
  if (isPromotion(situation)) {
    const added = members.length - apache.length
    // A promoted SYNC_MASTER needs a slave of its own.
    if (added >= (master.config.get('brokerRole') === 'SYNC_MASTER' ? 2 : 1)) return 'stop'
    return hasCopy || added > 0 ? 'add-slaves' : 'copy'
  }
  if (apache.length === members.length) return hasCopy ? 'configure' : 'copy'
  return apache.some((one) => one !== master) ? 'replace-slaves' : 'replace-master'
}

/** A read-only master with an Apogee slave is being moved to another machine. */
function isPromotion({ master, members, usesRocksDb = false }: Situation): boolean {
  const isReadOnly = !isWriteable(Number(master.config.get('brokerPermission') ?? 6))
  const hasSuccessor = members.some(({ runtime }) => isApogee(runtime))
  return usesRocksDb || (isReadOnly && hasSuccessor && !isApogee(master.runtime))
}

function draftsOf(situation: Situation): Draft[] {
  const first: Draft = ['check', 'Check the replica set.', checkCommand(situation)]
  if (situation.members.every(({ runtime }) => isApogee(runtime))) return [first]
  if (situation.isBlocked) return [first, ['resolve', RESOLVE, checkCommand(situation)]]
  if (isPromotion(situation)) return [first, ...promotionSteps(situation)]
  const topology = topologyOf(situation.members)
  if (topology === 'dledger') return [first, ...dledgerSteps(situation)]
  return [first, ...(topology === 'controller' ? controllerSteps : inPlaceSteps)(situation)]
}

function inPlaceSteps(situation: Situation): Draft[] {
  const { master, members } = situation
  const slaves = members.filter((one) => one !== master)
  const start = (one: Member): StepCommand => run(one, 'broker', '-c', confOf(one))
  const left = slaves.filter(({ runtime }) => !isApogee(runtime))
  const shown = left.length > 0 ? left : slaves
  const slaveSteps: Draft[] = [
    [
      'replace-slaves',
      `Stop each slave with SIGTERM, one at a time, and start Apogee on its store (${storesText(shown)}).`,
      ...shown.map(start),
      ...(isApogee(master.runtime) ? [] : users(situation, 'restore')),
    ],
    ['check-again', 'Check that the slaves have caught up.', checkCommand(situation)],
  ]
  if (isApogee(master.runtime)) return slaveSteps
  return [
    ...backupSteps(situation),
    [
      'configure',
      `Check each broker's file and store. The file must set ${requiredSettings(situation, slaves.length > 0)}.`,
      ...members.flatMap((one) => fileChecks(situation, one, confOf(one))),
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

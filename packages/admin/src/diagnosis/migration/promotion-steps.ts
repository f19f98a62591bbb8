// The steps for a master that an Apogee slave replaces, because Apogee cannot open its store. Pure.
import { isApogee } from '../../operations/broker-identity.ts'
import type { Member } from './facts.ts'
import {
  backupSteps,
  checkCommand,
  confOf,
  type Draft,
  NEW_CONF,
  requiredSettings,
  run,
  type Situation,
  slowStopText,
  users,
} from './step-parts.ts'

export function promotionSteps(situation: Situation): Draft[] {
  const { master, members } = situation
  const apache = members.filter(({ runtime }) => !isApogee(runtime))
  const successor = members.find(({ runtime }) => isApogee(runtime)) ?? null
  const firstId = Math.max(...apache.map(({ brokerId }) => brokerId)) + 1
  const ids = apache.map((_, at) => firstId + at).join(' or ')
  const addresses = apache.map(({ address }) => address)
  return [
    ...backupSteps(situation),
    [
      'add-slaves',
      `Start one Apogee slave for each Apache broker, on another machine or other ports. Copy the master's file to ${NEW_CONF}, with empty store directories, brokerRole=SLAVE, brokerId=${ids}, and all new slaves in haAllowedPeers. The file must set ${requiredSettings(situation, false)}.`,
      ...users(situation, 'save'),
      run(null, 'broker', '-c', NEW_CONF),
      ...users(situation, 'restore'),
    ],
    ['check-again', 'Check that the slaves have caught up.', checkCommand(situation)],
    [
      'stop',
      `Stop ${addresses.join(' and ')} with SIGTERM, and check that the new slaves have the whole log. If not, restart Apache.${slowStopText(master)}`,
      checkCommand(situation, master, '--old-config', confOf(master)),
    ],
    promoteStep(successor, master.config),
  ]
}

export function promoteStep(successor: Member | null, master: ReadonlyMap<string, string>): Draft {
  const text = `Restart ${successor?.address ?? 'one Apogee slave'} with brokerId=0 and brokerRole=${master.get('brokerRole')}.`
  return ['replace-master', text, run(successor, 'broker', '-c', NEW_CONF)]
}

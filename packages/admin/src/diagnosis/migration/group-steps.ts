// The steps for replica sets that become Raft groups. Pure.
import type { Member } from './facts.ts'
import {
  checkCommand,
  confOf,
  type Draft,
  fileChecks,
  NEW_CONF,
  rehearsalSteps,
  requiredSettings,
  run,
  type Situation,
  type StepCommand,
  slowStopText,
  storeOf,
  storesText,
  users,
} from './step-parts.ts'

export function dledgerSteps(situation: Situation): Draft[] {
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
      "Compare the Raft group with the leader's old store. Keep the old stores until this passes.",
      checkCommand(situation, master, '--old-config', confOf(master)),
    ],
  ]
}

export function controllerSteps(situation: Situation): Draft[] {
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
  const checks = situation.members.flatMap((one) => fileChecks(situation, one, NEW_CONF))
  return ['configure', text, ...checks, ...users(situation, 'save')]
}

function stopStep({ master, members }: Situation): Draft {
  const order = [...members.filter((one) => one !== master), master].map(({ address }) => address)
  return [
    'stop',
    `Send SIGTERM in this order, without a pause, and wait for all to exit: ${order.join(', ')}.${slowStopText(master)}`,
  ]
}

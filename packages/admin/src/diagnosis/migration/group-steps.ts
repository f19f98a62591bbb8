// The steps for replica sets that become Raft groups. Pure.
import { hostAndPort, isLoopbackHost, parseAddress } from '@apogee/remoting'
import type { Member } from './facts.ts'
import {
  backupSteps,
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

const WITNESS_PORT = 40_911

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
  const { members } = situation
  // The replication ports are already open between the members, and a Raft group has no other use for them.
  const peers = members.map(({ address, config }) =>
    hostAndPort(config.get('brokerIP2') || hostOf(address), Number(config.get('haListenPort'))),
  )
  const witness = members.length % 2 === 0 ? witnessOf(situation) : null
  const witnessId = `n${members.length}`
  if (witness !== null) peers.push(witness.address)
  const group = [
    'enableDLegerCommitLog=true',
    `dLegerPeers=${peers.map((peer, at) => `n${at}-${peer}`).join(';')}`,
    ...(witness === null ? [] : [`dLegerWitnesses=${witnessId}`]),
    ...members.map(({ address }, at) => `dLegerSelfId=n${at} on ${address}`),
  ]
  const witnessText = ` Give the witness a copy with dLegerSelfId=${witnessId}, its own brokerIP1 and empty store directories. It belongs on a machine without a member.`
  return [
    ...backupSteps(situation),
    configureStep(
      situation,
      `Replace enableControllerMode, controllerAddr, allAckInSyncStateSet, brokerId and brokerRole with ${group.join(', ')}.${witness === null ? '' : witnessText}`,
    ),
    stopStep(situation),
    [
      'replace-master',
      `Start all members on their stores (${storesText(members)})${witness === null ? '' : ', and the witness'}.`,
      ...[...members, ...(witness === null ? [] : [witness])].map((one) =>
        run(one, 'broker', '-c', NEW_CONF),
      ),
      ...users(situation, 'restore'),
    ],
    [
      'check-again',
      'Check the Raft group. For a rollback, keep the controllers and the old files.',
      checkCommand(situation),
    ],
  ]
}

function hostOf(address: string): string {
  return parseAddress(address.trim())?.host ?? address
}

/** Prefers the machine of a controller or NameServer that has no member. */
function witnessOf({ master, members, nameservers }: Situation): { address: string } {
  const controllers = master.config.get('controllerAddr')?.split(';').filter(Boolean) ?? []
  const hosts = [...controllers, ...nameservers.map(({ address }) => address)].map(hostOf)
  const taken = members.map(({ address }) => hostOf(address))
  const host = hosts.find((one) => !taken.includes(one) && !isLoopbackHost(one)) ?? taken.at(-1)!
  return { address: hostAndPort(host, WITNESS_PORT) }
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

// Compares the settings that give stored data its meaning. Pure.

import { dataSettingChanges } from '@apogee/protocol'
import { isApogee } from '../../operations/broker-identity.ts'
import { runtimeNumber } from '../../operations/runtime-values.ts'
import { brokerTarget, type Check, ok, problem, warning } from '../doctor/check.ts'
import { type Member, type NewConfig, topologyOf } from './facts.ts'

type Config = ReadonlyMap<string, string>

/** Compares `config` with the settings under which the data was written. Older versions do not have them all. */
export function checkDataSettings(
  target: string,
  source: Config,
  config: Config,
  make: typeof problem = problem,
): Check[] {
  const checks = dataSettingChanges(source, config).map(({ hint, isHarmless, text }) =>
    (isHarmless ? warning : make)('data-settings', target, text, hint),
  )
  return checks.length > 0
    ? checks
    : [ok('data-settings', target, 'has the settings that the data depends on')]
}

export function checkReplicaSettings(master: Member, members: readonly Member[]): Check[] {
  // No step promotes an Apache slave of an Apache master.
  const mayLead = ({ runtime }: Member): boolean => isApogee(runtime) || isApogee(master.runtime)
  return members
    .filter((one) => one !== master)
    .flatMap((one) =>
      checkDataSettings(
        brokerTarget(one),
        master.config,
        one.config,
        mayLead(one) ? problem : warning,
      ),
    )
}

/** Checks the file with which Apogee will replace one of the members. */
export function checkNewConfig(
  file: NewConfig,
  master: Member,
  members: readonly Member[],
): Check[] {
  const { address, config, hasLog, path } = file
  const checks = checkDataSettings(path, master.config, config)
  for (const { code, key, message } of file.errors)
    checks.push(problem('new-config', path, `${key}: ${message} [${code}]`))
  const member = members.find((one) => one.address === address)
  if (member === undefined) {
    const hint = `set brokerIP1 and listenPort to one of ${members.map((one) => one.address).join(', ')}`
    return [
      ...checks,
      problem('new-config', path, `advertises ${address}, which is no member's address`, hint),
    ]
  }
  const topology = topologyOf(members)
  if (
    ['controller', 'dledger'].includes(topology) &&
    config.get('enableDLegerCommitLog') !== 'true'
  )
    checks.push(
      problem(
        'new-config',
        path,
        'would start outside the Raft group',
        'set enableDLegerCommitLog=true',
      ),
    )
  const isEmpty = runtimeNumber(member.runtime, 'commitLogMaxOffset') === 0
  if (hasLog || isEmpty || topology === 'dledger') return checks
  const text = `would start without messages, because ${config.get('storePathCommitLog')} has no files`
  const hint = `run this on the machine of ${address}, whose store is ${member.config.get('storePathRootDir')}`
  return [...checks, problem('new-config', path, text, hint)]
}

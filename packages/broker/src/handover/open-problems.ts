import { ApogeeError, silentLogger } from '@apogee/base'
import type { Env } from '@apogee/env'
import type { ConfigProblem } from '@apogee/remoting'
import {
  CONFIG_CHECKSUMS,
  ConfigChecksums,
  ConfigFile,
  type OpenRefusal,
  planOpen,
  readOnlyDisk,
  readRehearsalMark,
  readStoreFacts,
} from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import { damagePolicy } from '../persist/damage-policy.ts'
import { ReplicaState } from '../replication/replica-state.ts'
import { replicaStateTable } from '../replication/replica-tables.ts'
import { SiteFile } from '../replication/standby/site-state.ts'
import { configuredRoleOf, openRoleOf } from '../start/start-roles.ts'
import { checkRaftState } from './apache-replica.ts'
import { fileSizeProblems } from './size-problems.ts'

type Deps = Pick<Env, 'clock' | 'disk'>

/**
 * Predicts why a start would not open the store. Takes no lock and writes nothing. Like a start, it applies
 * config/fileSizes.json and config/site.json to `config`.
 */
export function openProblems(config: BrokerConfig, { clock, disk }: Deps): ConfigProblem[] {
  const sizes = fileSizeProblems(config, { clock, disk })
  // With a wrong or unknown file size, the plan would only report the same problem again.
  if (
    sizes.some(({ code, key }) => code === 'STORE_NOT_CHECKED' || key === 'mappedFileSizeCommitLog')
  )
    return sizes
  const problem = refusalProblem(config, { clock, disk: readOnlyDisk(disk) })
  const place = { key: 'storePathRootDir', value: config.values.storePathRootDir }
  return problem === null ? sizes : [{ ...problem, ...place }, ...sizes]
}

function refusalProblem(
  config: BrokerConfig,
  deps: Deps,
): Pick<ConfigProblem, 'code' | 'message' | 'severity'> | null {
  try {
    const refusal = refusalOf(config, deps)
    return refusal && { ...refusal, severity: 'error' }
  } catch (error) {
    const { message } = error as Error
    if (error instanceof ApogeeError && error.code === 'RAFT_STATE_OUTDATED')
      return { code: 'RAFT_STATE_OUTDATED', severity: 'error', message }
    const text = `the start could not be predicted: ${message}`
    return { code: 'STORE_NOT_CHECKED', severity: 'warning', message: text }
  }
}

function refusalOf(config: BrokerConfig, deps: Deps): OpenRefusal | null {
  const { disk } = deps
  const root = config.values.storePathRootDir
  // This applies the role of the site to the settings.
  const { state } = new SiteFile(
    config,
    { ...deps, log: silentLogger },
    readRehearsalMark(disk, root) !== null,
  )
  const { values } = config
  const configured = configuredRoleOf(values)
  if (configured.isRaft) checkRaftState(values, disk)
  const role = openRoleOf(
    { ...configured, replicaState: readReplicaState(root, deps) },
    state.otherSites.length > 0,
  )
  const layout = {
    root,
    commitLogFolder: values.storePathCommitLog,
    commitLogFileSize: values.mappedFileSizeCommitLog,
  }
  return planOpen(readStoreFacts(disk, layout), role).refusal
}

function readReplicaState(root: string, deps: Deps): ReplicaState {
  const state = new ReplicaState()
  const table = replicaStateTable(state)
  const checksums = new ConfigChecksums(`${root}/${CONFIG_CHECKSUMS}`, {
    ...deps,
    log: silentLogger,
  })
  const options = {
    ...deps,
    checksums,
    policy: damagePolicy(table.name, 'single'),
    onError: () => {},
  }
  new ConfigFile(`${root}/config/${table.name}.json`, options).load((text) => table.decode(text))
  return state
}

// Reads the files that `migrate check` compares with the running brokers. All functions throw CONFIG_UNREADABLE.
import { existsSync } from 'node:fs'
import type { NewConfig } from '@apogee/admin'
import { ApogeeError } from '@apogee/base'
import { checkRaftState, StoppedApacheStore } from '@apogee/broker'
import { isLockedByOther, NodeDisk } from '@apogee/env/node'
import { hostAndPort } from '@apogee/remoting'
import { readOnlyDisk } from '@apogee/store'
import { brokerSettings } from '../../config/broker-settings.ts'
import { unsupportedSettings } from '../../config/placed-problem.ts'
import { proxySettings } from '../../config/proxy-settings.ts'

/** Also throws RAFT_STATE_OUTDATED, as the start would. */
export function readNewConfig(path: string, environment: NodeJS.ProcessEnv): NewConfig {
  const { config, problems } = brokerSettings({ environment, path, flags: [] })
  const disk = readOnlyDisk(new NodeDisk())
  if (config.values.enableDLegerCommitLog) checkRaftState(config.values, disk)
  const { advertisedPort, brokerIP1, listenPort, storePathCommitLog } = config.values
  return {
    path,
    config: config.dump(),
    errors: problems.filter(({ severity }) => severity === 'error'),
    address: hostAndPort(brokerIP1, advertisedPort || listenPort),
    hasLog: disk.list(storePathCommitLog).length > 0,
  }
}

/** Apache did not read Apogee's environment variables. Also throws like StoppedApacheStore. */
export function readOldStore(path: string): StoppedApacheStore {
  const { config, entries } = brokerSettings({ environment: {}, path, flags: [] })
  const root = config.values.storePathRootDir
  // Apache unregisters early in its shutdown, and can still append to its log.
  if (existsSync(`${root}/lock`) && isLockedByOther(`${root}/lock`))
    throw new ApogeeError(
      'MIGRATE_OLD_STORE_INVALID',
      `${root} is in use: wait until its broker has exited`,
    )
  return new StoppedApacheStore(config, entries, new NodeDisk())
}

export function readProxyConfig(
  path: string,
  environment: NodeJS.ProcessEnv,
): { path: string; unsupported: Map<string, string> } {
  const { problems } = proxySettings({ environment, path, flags: [] })
  return { path, unsupported: unsupportedSettings(problems) }
}

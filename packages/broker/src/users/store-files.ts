// The files of access control in a broker's store.

import {
  AccessControl,
  newUserProblem,
  passwordProblem,
  SERVER_USER,
  type UserPaths,
  UserService,
} from '@apogee/access'
import { ApogeeError, silentLogger } from '@apogee/base'
import type { Disk, Env } from '@apogee/env'
import { CONFIG_CHECKSUMS, ConfigChecksums, ConfigFile } from '@apogee/store'
import { BrokerConfig } from '../config/broker-config.ts'

/** The file with the users, their passwords and their rules. `root` is storePathRootDir. */
export function userFileOfStore(root: string): string {
  return `${root}/config/users.json`
}

export function userPathsOfStore(root: string): UserPaths {
  return { users: userFileOfStore(root), auditBase: `${root}/audit/audit` }
}

/** Returns the RocksDB folders in which Apache's broker has kept users and rules. */
export function apacheUserFolders(root: string, disk: Disk): string[] {
  return [`${root}/config/users`, `${root}/config/acls`].filter((path) => disk.stat(path)?.isFolder)
}

function usersOfStore(
  root: string,
  { clock, disk }: Pick<Env, 'clock' | 'disk'>,
  checksums?: ConfigChecksums,
): UserService {
  const deps = { clock, log: silentLogger, clusterNames: () => [] }
  const control = new AccessControl(BrokerConfig.of({}).values, deps)
  return new UserService(control, userPathsOfStore(root), {
    disk,
    openFile: (path, options) => new ConfigFile(path, { ...options, checksums }),
  })
}

/** Reads the keys of an enabled Super user from a store that may be in use, and the digest of AccessStatus. */
export function storedAdministrator(
  root: string,
  env: Pick<Env, 'clock' | 'disk'>,
): { accessKey: string; secretKey: string; digest: string } | null {
  const users = usersOfStore(root, env)
  users.load()
  const user = users.control
    .users()
    .find((one) => one.isSuper && one.isEnabled && one.passwords[0] && one.name !== SERVER_USER)
  return user
    ? { accessKey: user.name, secretKey: user.passwords[0]!, digest: users.records.shownDigest }
    : null
}

/**
 * Sets the password of a user in the store of a stopped broker, and enables the user. An unknown name becomes a Super user.
 * The other servers get the change when the broker starts. Rejects with STORE_LOCKED, USER_FILE_MISSING, USER_FILE_DAMAGED,
 * USER_NAME_INVALID, USER_PASSWORD_INVALID or a DiskError.
 */
export async function resetPassword(
  root: string,
  name: string,
  password: string,
  { clock, disk }: Pick<Env, 'clock' | 'disk'>,
): Promise<'changed' | 'created'> {
  const path = userFileOfStore(root)
  if (!disk.exists(path) && !disk.exists(`${path}.bak`)) {
    const text = `${path} does not exist: no broker has run with access control on this store`
    throw new ApogeeError('USER_FILE_MISSING', text)
  }
  const lock = disk.lock(`${root}/lock`)
  if (lock === null)
    throw new ApogeeError('STORE_LOCKED', `a broker is running on ${root}: stop it first`)
  const checksums = new ConfigChecksums(`${root}/${CONFIG_CHECKSUMS}`, { disk, log: silentLogger })
  const users = usersOfStore(root, { clock, disk }, checksums)
  const { control } = users
  try {
    users.load()
    const isNew = control.table.get(name) === undefined
    const problem = isNew ? newUserProblem(name, password) : passwordProblem(password)
    if (problem !== null) throw new ApogeeError(problem.code, problem.detail)
    const change = { passwords: [password], isEnabled: true }
    if (isNew) control.table.create(name, { ...change, isSuper: true })
    else control.table.update(name, change)
    const error = await users.save()
    if (error !== null) throw error
    const who = { user: '(owner of the store)', host: '', request: 'RESET_PASSWORD' }
    const detail = isNew ? 'password set, type Super' : 'password set, enabled'
    users.audit.add({ ...who, resources: [`User:${name}`], outcome: 'served', detail })
    return isNew ? 'created' : 'changed'
  } finally {
    await users.close()
    lock.release()
  }
}

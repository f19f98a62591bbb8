import { existsSync, lstatSync, readFileSync, readlinkSync, realpathSync } from 'node:fs'
import { basename, dirname, join, toNamespacedPath } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { DiskFailure, errorField } from '../failures.ts'
import type { DiskLock } from '../ports.ts'
import { inheritAccess, isErrno } from './open-file.ts'
import { systemFailure } from './system-failure.ts'

/** SQLITE_BUSY: another connection holds the lock. */
const SQLITE_BUSY = 5
const WINDOWS_PATH_MAX = 260

/**
 * Locks held by this thread, by the real path of their file. The map also keeps each database object alive: collecting it
 * as garbage would close the database and release the lock.
 */
const held = new Map<string, DatabaseSync>()

/**
 * Locks `path`, an existing file. Returns `null` when another live process, or this thread, holds the lock.
 *
 * The lock must be one that the kernel keeps. Only such a lock is released by kill -9, and it cannot be fooled by a
 * reused process id, another network namespace or another container. Node has no call for file locks, but its SQLite uses
 * them. So the lock is an exclusive transaction on an empty database beside the lock file, named `lock.owner`. The
 * database is never written. It is never removed either, because a new file with the same name would be a second lock.
 *
 * Apache's broker locks byte 0 of the lock file itself. Node cannot take that lock, but /proc/locks shows it, so we
 * refuse a store that Apache has open. Apache does not see our lock: stop Apogee before Apache opens its store.
 */
export function takeLock(path: string): DiskLock | null {
  const owner = join(realpathSync(dirname(path)), `${basename(path)}.owner`)
  if (held.has(owner)) return null
  const database = takeDatabase(owner)
  if (database === null) return null
  if (isLockedByOther(path)) {
    database.close()
    return null
  }
  held.set(owner, database)
  return {
    seesOthers: seesOtherLocks(),
    release(): void {
      if (held.get(owner) !== database) return
      held.delete(owner)
      database.close()
    },
  }
}

/** Tells whether a live process holds the lock of `path`, as far as `takeLock` would notice. Modifies no file. */
export function isLockHeld(path: string): boolean {
  if (existsSync(path) && isLockedByOther(path)) return true
  const owner = `${path}.owner`
  if (!existsSync(owner)) return false
  const sqlite = process.getBuiltinModule('node:sqlite')
  if (sqlite === undefined) throw new DiskFailure('ENOSYS', 'lock', owner)
  let database: DatabaseSync | null = null
  try {
    database = new sqlite.DatabaseSync(sqlitePath(owner), { readOnly: true, timeout: 0 })
    database.exec('PRAGMA schema_version')
    return false
  } catch (error) {
    // The owner of a lock that cannot be tested still shows in /proc/locks.
    return errorField(error, 'errcode') === SQLITE_BUSY || isLockedByOther(owner)
  } finally {
    database?.close()
  }
}

function takeDatabase(owner: string): DatabaseSync | null {
  refuseLink(owner)
  const sqlite = process.getBuiltinModule('node:sqlite')
  if (sqlite === undefined) throw new DiskFailure('ENOSYS', 'lock', owner)
  let database: DatabaseSync | null = null
  try {
    database = new sqlite.DatabaseSync(sqlitePath(owner), { timeout: 0 })
    database.exec('PRAGMA journal_mode=MEMORY; BEGIN EXCLUSIVE')
    inheritAccess(owner)
    return database
  } catch (error) {
    database?.close()
    const errcode = errorField(error, 'errcode')
    if (errcode !== undefined) {
      if (errcode === SQLITE_BUSY) return null
      throw new DiskFailure('EIO', 'lock', owner, { cause: error })
    }
    throw systemFailure(error, 'lock', owner)
  }
}

/** On Windows, SQLite needs a prefix for a long path, including that of its journal. Node's own calls add it themselves. */
function sqlitePath(path: string): string {
  return `${path}-journal`.length < WINDOWS_PATH_MAX ? path : toNamespacedPath(path)
}

function refuseLink(owner: string): void {
  const stat = lstatSync(owner, { throwIfNoEntry: false })
  if (stat?.isSymbolicLink()) throw new DiskFailure('ELOOP', 'lock', owner)
}

/**
 * The PID namespace of the machine itself, outside of all containers. Linux has a fixed number for it
 * (PROC_PID_INIT_INO).
 */
const FIRST_PID_NAMESPACE = 'pid:[4026531836]'

/** Files in which the kernel lists locks and mounts. Tests replace them. */
interface LockSources {
  locks: string
  mounts: string
  pidNamespace: string
}

const OF_THIS_PROCESS: LockSources = {
  locks: '/proc/locks',
  mounts: '/proc/self/mountinfo',
  pidNamespace: '/proc/self/ns/pid',
}

/**
 * Tells whether /proc/locks shows an fcntl lock on the file. The kernel lists the locks of all live processes, this one
 * included, but this process never locks the file that way. A line looks like this:
 *
 *     1: POSIX  ADVISORY  WRITE 7170 fe:00:9987377 0 0
 *
 * The sixth column has the device (major:minor, hexadecimal) and the inode. The device is that of the mount. On btrfs
 * `stat` returns another device, that of the subvolume, so both are compared.
 */
export function isLockedByOther(path: string, sources: LockSources = OF_THIS_PROCESS): boolean {
  const stat = lstatSync(path, { bigint: true })
  const devices = [deviceOf(stat.dev), mountedDevice(realpathSync(path), readText(sources.mounts))]
  const wanted = devices.map((device) => `${device}:${stat.ino}`)
  for (const line of readText(sources.locks).split('\n')) {
    const columns = line.trim().split(/\s+/)
    // The line of a process that waits for a lock has an arrow after the number.
    if (columns[1] === '->') continue
    const isFcntl = columns[1] === 'POSIX' || columns[1] === 'OFDLCK'
    if (isFcntl && wanted.includes(columns[5] ?? '')) return true
  }
  return false
}

/**
 * Tells whether `isLockedByOther` sees every lock. Inside a container the locks of processes outside are missing, and
 * systems other than Linux have no such list.
 */
export function seesOtherLocks(sources: LockSources = OF_THIS_PROCESS): boolean {
  try {
    readFileSync(sources.locks)
    return readlinkSync(sources.pidNamespace) === FIRST_PID_NAMESPACE
  } catch {
    return false
  }
}

/**
 * Returns the device of the mount that holds `path`. This is the mount with the longest mount point above the path; of
 * several on the same mount point, the last one.
 */
function mountedDevice(path: string, mounts: string): string {
  let device = ''
  let longest = 0
  for (const line of mounts.split('\n')) {
    const [, , numbers = '', , mounted = ''] = line.split(' ')
    const point = mounted.replace(/\\([0-7]{3})/g, (_, octal: string) =>
      String.fromCharCode(Number.parseInt(octal, 8)),
    )
    const isAbove = path === point || path.startsWith(point.endsWith('/') ? point : `${point}/`)
    if (point === '' || !isAbove || point.length < longest) continue
    longest = point.length
    const [major = '', minor = ''] = numbers.split(':')
    device = `${hex(BigInt(major))}:${hex(BigInt(minor))}`
  }
  return device
}

function deviceOf(dev: bigint): string {
  const major = ((dev >> 8n) & 0xfffn) | ((dev >> 32n) & ~0xfffn)
  const minor = (dev & 0xffn) | ((dev >> 12n) & ~0xffn)
  return `${hex(major)}:${hex(minor)}`
}

function hex(value: bigint): string {
  return value.toString(16).padStart(2, '0')
}

function readText(path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch (error) {
    if (isErrno(error, 'ENOENT') || isErrno(error, 'EACCES')) return ''
    throw error
  }
}

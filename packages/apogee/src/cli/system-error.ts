// Explains the errors of system calls that ordinary mistakes cause: a wrong owner, a wrong path, a full disk, a port
// that needs privileges. They are no bugs, so they get a stable code and a hint instead of a stack.

import { accessSync, constants, readFileSync, type Stats, statfsSync, statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { type DiskErrorKind, diskErrorKind, errnoName } from '@apogee/env'

export interface SystemProblem {
  readonly code: string
  /** The cause, for example `/data belongs to root (mode 755), and this process runs as apogee`. */
  readonly reason: string
  readonly hint: string
}

interface SystemError {
  readonly code?: unknown
  readonly errno?: unknown
  readonly cause?: unknown
  readonly path?: unknown
  /** Node names the failed call in `syscall`, and a DiskError in `call`. */
  readonly syscall?: unknown
  readonly call?: unknown
}

type Explain = (path: string) => SystemProblem

const denied: Explain = (path) => ({
  code: 'FILE_PERMISSION_DENIED',
  reason: ownerAndUser(path),
  hint: 'give this user access with chown or chmod, run as the owner, or specify another path',
})
const noFolder: Explain = (path) => {
  const found = nearestExisting(path)
  const isFile = found?.stats.isDirectory() === false
  const reason = isFile ? `${found.path} is a file, not a directory` : 'the path is in use'
  return { code: 'FILE_WRONG_TYPE', reason, hint: 'specify another path, or move the file away' }
}
const diskFull = fixed(
  'DISK_FULL',
  'the disk or its quota is full',
  'free space on it (df -h, df -i), or specify a directory on another disk',
)
const openFiles = fixed(
  'TOO_MANY_OPEN_FILES',
  'too many open files',
  'raise the limit with ulimit -n, or with LimitNOFILE in systemd',
)
const BY_ERRNO: Readonly<Record<string, Explain>> = {
  EEXIST: noFolder,
  ENOTDIR: noFolder,
  EISDIR: fixed(
    'FILE_WRONG_TYPE',
    'it is a directory, not a file',
    'specify a file, or move the directory away',
  ),
  ENOENT: fixed(
    'FILE_NOT_FOUND',
    'the path does not exist',
    'check the path; relative paths start at the working directory',
  ),
  ELOOP: fixed(
    'FILE_PATH_INVALID',
    'a symbolic link cannot be followed',
    'check the links in the path',
  ),
  ENAMETOOLONG: fixed('FILE_PATH_INVALID', 'the path is too long', 'specify a shorter path'),
  EFBIG: fixed(
    'FILE_TOO_LARGE',
    'the file exceeds the file size limit',
    'raise it with ulimit -f, or with LimitFSIZE in systemd',
  ),
  EMFILE: openFiles,
  ENFILE: openFiles,
}
const BY_KIND: Readonly<Partial<Record<DiskErrorKind, Explain>>> = {
  denied,
  full: diskFull,
  'read-only': fixed(
    'DISK_READ_ONLY',
    'the file system is read-only',
    'mount it read-write, or use a directory on another file system',
  ),
  failing: fixed(
    'DISK_FAILED',
    'the disk reported an I/O error',
    'see the kernel log (dmesg) for details',
  ),
  unreachable: fixed(
    'DISK_UNREACHABLE',
    'the file system has lost its server or device',
    'check the file server and the mount, and see the kernel log (dmesg)',
  ),
}
const NOT_OWN_ADDRESS =
  '--host (bindAddress) and --http-host must be an address of this machine, or 0.0.0.0; use brokerIP1 for the address advertised to clients'
const BIND_HINTS: Readonly<Record<string, string>> = {
  EACCES: 'a port below 1024 needs root or CAP_NET_BIND_SERVICE; choose a higher one',
  EADDRINUSE: 'stop the program that uses the port, or choose another port',
  EADDRNOTAVAIL: NOT_OWN_ADDRESS,
  EAFNOSUPPORT: NOT_OWN_ADDRESS,
  EAI_AGAIN: NOT_OWN_ADDRESS,
  EINVAL: NOT_OWN_ADDRESS,
  ENOTFOUND: NOT_OWN_ADDRESS,
}
/** Errors that hide their cause: Node's recursive mkdir reports most as ENOENT, and the lock of a store as EIO. */
const VAGUE: ReadonlySet<string> = new Set(['ENOENT mkdir', 'EIO lock'])
const CAUSES_MAX = 8

function fixed(code: string, reason: string, hint: string): Explain {
  return () => ({ code, reason, hint })
}

/** Explains an error of a system call. Returns null for other errors, and for those that only a bug causes. */
export function systemProblem(error: unknown): SystemProblem | null {
  const { call, code, errno, path, syscall } = (error ?? {}) as SystemError
  const failed = call ?? syscall
  if (typeof code !== 'string' || typeof failed !== 'string') return null
  const isVague = VAGUE.has(`${code} ${failed}`)
  const name =
    (isVague ? whyNotWritable(String(path)) : null) ?? errnoName(code, errno, process.platform)
  const kind = diskErrorKind({ code: name })
  // Sockets fail with the same codes as a network file system whose server is down.
  if (kind === 'unreachable' && (typeof path !== 'string' || failed === 'connect')) return null
  const explain = BY_ERRNO[name] ?? BY_KIND[kind]
  if (explain === undefined) return null
  // These two explanations are about a file, but sockets and signals fail with the same codes.
  if (typeof path !== 'string' && (explain === denied || explain === noFolder)) return null
  return explain(String(path))
}

/** Returns the hint for an error of this product with this `code`, when a system call has caused it. */
export function systemHint(error: unknown, code: string): string | null {
  let { cause } = error as SystemError
  for (let depth = 0; depth < CAUSES_MAX && cause instanceof Error; depth++) {
    const bindHint = BIND_HINTS[String((cause as SystemError).code)]
    if (code.endsWith('_BIND_FAILED') && bindHint !== undefined) return bindHint
    const problem = systemProblem(cause)
    if (problem !== null) return `${problem.reason}: ${problem.hint}`
    cause = cause.cause
  }
  return null
}

/** Returns the errno that keeps this process from writing at `path`; null when nothing seems to. */
function whyNotWritable(path: string): string | null {
  const found = nearestExisting(path)
  if (found === null) return null
  try {
    accessSync(found.path, constants.W_OK)
    const { bavail, ffree, files } = statfsSync(found.path)
    return bavail === 0 || (files > 0 && ffree === 0) ? 'ENOSPC' : null
  } catch (error) {
    return String((error as SystemError).code)
  }
}

function ownerAndUser(path: string): string {
  const found = nearestExisting(path)
  const uid = process.geteuid?.()
  if (found === null || uid === undefined) return 'access is denied'
  const mode = (found.stats.mode & 0o777).toString(8)
  return `${found.path} belongs to ${userName(found.stats.uid)} (mode ${mode}), and this process runs as ${userName(uid)}`
}

/** Returns the path itself, or else the nearest folder above it that this user can see. */
function nearestExisting(start: string): { path: string; stats: Stats } | null {
  const path = resolve(start)
  try {
    return { path, stats: statSync(path) }
  } catch {
    return dirname(path) === path ? null : nearestExisting(dirname(path))
  }
}

function userName(uid: number): string {
  try {
    const entry = new RegExp(`^([^:\\n]+):[^:\\n]*:${uid}:`, 'm')
    return entry.exec(readFileSync('/etc/passwd', 'utf8'))?.[1] ?? `uid ${uid}`
  } catch {
    // Some containers have no list of users.
    return `uid ${uid}`
  }
}

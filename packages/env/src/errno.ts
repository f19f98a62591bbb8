// The errors that a disk can return: their names by number, and what each says about the disk.

/**
 * - `full`: no space or quota is left.
 * - `read-only`: the file system takes no writes, often because it has met an error.
 * - `failing`: the device or the file system cannot deliver or store this data.
 * - `unreachable`: the server or process behind the file system does not answer. The data may be intact.
 * - `denied`: a permission or an encryption key is missing.
 * - `busy`: a resource of the process or the machine is exhausted for now.
 * - `other`: a wrong path or argument, or an error that this table lacks.
 */
export type DiskErrorKind =
  | 'full'
  | 'read-only'
  | 'failing'
  | 'unreachable'
  | 'denied'
  | 'busy'
  | 'other'

/** The numbers are missing where that system has no such error. Windows has its own, which Node translates to names. */
type Errno = readonly [kind: DiskErrorKind, numbers: { linux?: number; darwin?: number }]

const ERRNOS: Readonly<Record<string, Errno>> = {
  ENOSPC: ['full', { linux: 28, darwin: 28 }],
  EDQUOT: ['full', { linux: 122, darwin: 69 }],
  EROFS: ['read-only', { linux: 30, darwin: 30 }],
  EIO: ['failing', { linux: 5, darwin: 5 }],
  ENXIO: ['failing', { linux: 6, darwin: 6 }],
  ENODEV: ['failing', { linux: 19, darwin: 19 }],
  // The block layer of Linux reports a medium error as ENODATA, and a failed integrity check as EILSEQ.
  ENODATA: ['failing', { linux: 61, darwin: 96 }],
  EILSEQ: ['failing', { linux: 84, darwin: 92 }],
  // ext4, XFS and btrfs report a wrong checksum as EBADMSG, and corrupt metadata as EUCLEAN.
  EBADMSG: ['failing', { linux: 74, darwin: 94 }],
  EUCLEAN: ['failing', { linux: 117 }],
  EREMOTEIO: ['failing', { linux: 121 }],
  EHWPOISON: ['failing', { linux: 133 }],
  EDEVERR: ['failing', { darwin: 83 }],
  ESTALE: ['unreachable', { linux: 116, darwin: 70 }],
  ETIMEDOUT: ['unreachable', { linux: 110, darwin: 60 }],
  ENOTCONN: ['unreachable', { linux: 107, darwin: 57 }],
  ECONNABORTED: ['unreachable', { linux: 103, darwin: 53 }],
  ECONNRESET: ['unreachable', { linux: 104, darwin: 54 }],
  ECONNREFUSED: ['unreachable', { linux: 111, darwin: 61 }],
  ESHUTDOWN: ['unreachable', { linux: 108, darwin: 58 }],
  EHOSTDOWN: ['unreachable', { linux: 112, darwin: 64 }],
  EHOSTUNREACH: ['unreachable', { linux: 113, darwin: 65 }],
  ENETDOWN: ['unreachable', { linux: 100, darwin: 50 }],
  ENETUNREACH: ['unreachable', { linux: 101, darwin: 51 }],
  ENOLINK: ['unreachable', { linux: 67, darwin: 97 }],
  ECOMM: ['unreachable', { linux: 70 }],
  // Another machine has reserved the device.
  EBADE: ['unreachable', { linux: 52 }],
  ENOMEDIUM: ['unreachable', { linux: 123 }],
  EPWROFF: ['unreachable', { darwin: 82 }],
  EACCES: ['denied', { linux: 13, darwin: 13 }],
  EPERM: ['denied', { linux: 1, darwin: 1 }],
  ENOKEY: ['denied', { linux: 126 }],
  EKEYEXPIRED: ['denied', { linux: 127 }],
  EKEYREVOKED: ['denied', { linux: 128 }],
  EKEYREJECTED: ['denied', { linux: 129 }],
  EAUTH: ['denied', { darwin: 80 }],
  ENEEDAUTH: ['denied', { darwin: 81 }],
  // The store itself uses EAGAIN, for example while a consume queue is being rebuilt.
  EAGAIN: ['busy', { linux: 11, darwin: 35 }],
  EINTR: ['busy', { linux: 4, darwin: 4 }],
  EBUSY: ['busy', { linux: 16, darwin: 16 }],
  EMFILE: ['busy', { linux: 24, darwin: 24 }],
  ENFILE: ['busy', { linux: 23, darwin: 23 }],
  ENOMEM: ['busy', { linux: 12, darwin: 12 }],
  ENOBUFS: ['busy', { linux: 105, darwin: 55 }],
  ENOLCK: ['busy', { linux: 37, darwin: 77 }],
}

/** Node's code for an errno that libuv has no name for. Asynchronous calls report UNKNOWN, with the number in a field. */
const UNNAMED = /^(?:UNKNOWN|Unknown system error (-?\d+))$/

/**
 * Returns the errno name of a Node error. Node has no names for EDQUOT, ESTALE, EUCLEAN and others. Returns `code` if it is
 * already a name, or if the number is unknown here too.
 */
export function errnoName(code: string, errno: unknown, platform: string): string {
  const unnamed = UNNAMED.exec(code)
  if (unnamed === null || (platform !== 'linux' && platform !== 'darwin')) return code
  const number = Math.abs(Number(unnamed[1] ?? errno))
  return Object.keys(ERRNOS).find((name) => ERRNOS[name]![1][platform] === number) ?? code
}

/** Classifies a DiskError. Any other value is of the kind `other`. */
export function diskErrorKind(error: unknown): DiskErrorKind {
  const { code } = (error ?? {}) as { code?: unknown }
  return ERRNOS[String(code)]?.[0] ?? 'other'
}

/** Whether the disk rejects all writes until it is repaired, remounted or reachable again. */
export function isDiskBroken(error: unknown): boolean {
  const kind = diskErrorKind(error)
  return kind === 'failing' || kind === 'read-only' || kind === 'unreachable'
}

export function isNoSpace(error: unknown): boolean {
  return diskErrorKind(error) === 'full'
}

// Identifies the process of a node on Windows, which has neither /proc nor `ps`, and reuses process ids quickly. The node
// inherits a marker file that nobody else can open, and that Windows deletes when the process ends. The file's name is
// the identity.
import { randomUUID } from 'node:crypto'
import { closeSync, constants, openSync } from 'node:fs'
import { join } from 'node:path'

/** libuv's UV_FS_O_EXLOCK and UV_FS_O_TEMPORARY, for which Node.js has no constants. */
const NOT_SHARED = 0x10000000
const DELETED_ON_CLOSE = 0x40

/** The caller passes `fd` to the new process, and then closes it. */
export function createMarker(folder: string): { fd: number; identity: string } {
  const identity = `running-${randomUUID()}`
  const flags = constants.O_CREAT | constants.O_RDWR | NOT_SHARED | DELETED_ON_CLOSE
  return { fd: openSync(join(folder, identity), flags), identity }
}

export function isMarkerHeld(folder: string, identity: string): boolean {
  try {
    // A power failure leaves the file behind.
    closeSync(openSync(join(folder, identity), 'r'))
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EBUSY'
  }
}

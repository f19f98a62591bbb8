// Under Wine, `process.stdin`, `stdout` and `stderr` throw EBADF when they are pipes of a Linux process. That also breaks
// sockets: `destroy` reads `process.stderr` before it closes the handle, so the socket goes on reading, and its next
// bytes crash the process in onStreamRead.
import { createReadStream, writeSync } from 'node:fs'
import { type Readable, Writable } from 'node:stream'

let isGuarded = false

/** On Windows, replaces each standard stream that Node.js fails to open with one that uses its descriptor as a file. */
export function guardStandardStreams(): void {
  if (process.platform !== 'win32' || isGuarded) return
  isGuarded = true
  for (const [fd, name] of ['stdin', 'stdout', 'stderr'].entries()) {
    const original = Object.getOwnPropertyDescriptor(process, name)
    if (original?.get === undefined || original.configurable !== true) continue
    let substitute: Readable | Writable | undefined
    const get = (): unknown => {
      try {
        return substitute ?? original.get?.call(process)
      } catch {
        substitute = fd === 0 ? createReadStream('', { fd }) : outputOf(fd)
        return substitute
      }
    }
    Object.defineProperty(process, name, { ...original, get })
  }
}

/** Writes synchronously, so that an exit loses nothing. */
function outputOf(fd: number): Writable {
  return new Writable({
    write(bytes: Buffer, _encoding, done): void {
      try {
        for (let at = 0; at < bytes.length; ) at += writeSync(fd, bytes, at)
      } catch (error) {
        return done(error as Error)
      }
      done()
    },
  })
}

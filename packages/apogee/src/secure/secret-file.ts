import { randomBytes } from 'node:crypto'
import { chownSync, linkSync, mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { CliError, CliErrorCode } from '../cli/cli-error.ts'

const PASSWORD_BYTES = 16

/** Returns 128 random bits as hexadecimal digits, which need no quoting in any file format, shell or language. */
export function newPassword(): string {
  return randomBytes(PASSWORD_BYTES).toString('hex')
}

/**
 * Creates a file that only its owner can read, completely or not at all. Returns false when the file exists already. When
 * root calls this, the file belongs to the owner of `likePath`, as whom the server probably runs. Throws CLI_FILE.
 */
export function createSecretFile(path: string, text: string, likePath: string): boolean {
  if (statSync(path, { throwIfNoEntry: false }) !== undefined) return false
  const temporary = `${path}.${process.pid}.tmp`
  try {
    const folder = mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    writeFileSync(temporary, text, { mode: 0o600, flag: 'wx', flush: true })
    if (process.geteuid?.() === 0) {
      const { gid, uid } = statSync(likePath)
      for (const made of [temporary, ...(folder === undefined ? [] : [dirname(path)])]) {
        chownSync(made, uid, gid)
      }
    }
    // Unlike a rename, a link never replaces a secret that another command has just written.
    linkSync(temporary, path)
    return true
  } catch (cause) {
    const { code, message, syscall } = cause as NodeJS.ErrnoException
    if (code === 'EEXIST' && syscall === 'link') return false
    throw new CliError(CliErrorCode.FILE, `cannot write ${path}: ${message}`, { cause })
  } finally {
    rmSync(temporary, { force: true })
  }
}

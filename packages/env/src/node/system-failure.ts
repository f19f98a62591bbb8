import { errnoName } from '../errno.ts'
import { DiskFailure, diskFailure, errorField } from '../failures.ts'

/** `diskFailure` for errors of the local file system, for which Node does not always have a name. */
export function systemFailure(error: unknown, call: string, path: string): DiskFailure {
  const failure = diskFailure(error, call, path)
  const name = errnoName(failure.code, errorField(error, 'errno'), process.platform)
  return name === failure.code ? failure : new DiskFailure(name, call, path, { cause: error })
}

import { ApogeeError } from '@apogee/base'

/** The limits for one body. Together they also bound the time that decoding takes. */
export const BODY_BYTES_MAX: number = 4 * 1024 * 1024
export const DEPTH_MAX = 64
export const VALUES_MAX = 50_000

/** Throws BODY_TOO_DEEP or BODY_TOO_LARGE. */
export function checkLimits(depth: number, values: number): void {
  if (depth > DEPTH_MAX)
    throw new ApogeeError('BODY_TOO_DEEP', `the body is nested more than ${DEPTH_MAX} levels deep`)
  if (values > VALUES_MAX)
    throw new ApogeeError('BODY_TOO_LARGE', `the body has more than ${VALUES_MAX} values`)
}

import type { Malformed } from '@apogee/base'
import { ResponseCode } from '@apogee/protocol'
import { type Answer, refuse } from '@apogee/remoting'

/** The answer to requests about users while access control is off. */
export const ACCESS_OFF: Answer = refuse(
  ResponseCode.REQUEST_CODE_NOT_SUPPORTED,
  '[ACCESS_CONTROL_OFF] access control is off on this server: turn it on with `apogee access enable`, or with authenticationEnabled=true',
)

/** Returns the answer to a mistake in a request about users. Tools expect NO_PERMISSION for these. */
export function mistake({ code, detail }: Pick<Malformed, 'code' | 'detail'>): Answer {
  return refuse(ResponseCode.NO_PERMISSION, `[${code}] ${detail}`)
}

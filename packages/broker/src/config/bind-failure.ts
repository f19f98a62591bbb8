import { ApogeeError } from '@apogee/base'
import { RemotingError } from '@apogee/remoting'

/** Returns a rejection handler that adds the purpose of a port to REMOTING_BIND_FAILED. */
export function bindFailure(purpose: string): (error: Error) => never {
  return ({ cause, message }) => {
    throw new ApogeeError(RemotingError.BIND_FAILED, `${message} (${purpose})`, { cause })
  }
}

import { ApogeeError } from '@apogee/base'
import { ResponseCode, requestCodeName, responseCodeName } from '@apogee/protocol'
import { RemotingError } from '@apogee/remoting'
import { AdminError, AdminErrorCode, type AdminErrorDetails } from '../admin-error.ts'
import { ProxyRefusal } from './proxy-refusal.ts'

/** A gRPC port, and a server with tls.server.mode=enforcing, close plain remoting connections without an answer. */
const CLOSED_HINT =
  'check that this is a remoting port (9876, 10911), not a gRPC port (8081). If the server requires TLS, add --tls-ca, plus --tls-cert and --tls-key if it requires a client certificate; otherwise try again'

/** Converts an error of remoting to an AdminError. Other errors are returned as they are. */
export function transportError(error: unknown, address: string, code: AdminErrorCode): unknown {
  if (!(error instanceof ApogeeError) || error instanceof AdminError) return error
  const { cause } = error
  const details: AdminErrorDetails = { address, retriable: true, cause: cause ?? error }
  switch (error.code) {
    case RemotingError.CONNECT_FAILED:
      return new AdminError(
        code,
        `${address} cannot be reached: ${reasonOf(error, address)}`,
        details,
      )
    case RemotingError.TIMEOUT:
      return new AdminError(code, `${address} timed out without a response`, details)
    case RemotingError.CLOSED:
      return new AdminError(code, `${address} closed the connection: ${reasonOf(error, address)}`, {
        ...details,
        hint: CLOSED_HINT,
      })
    case RemotingError.TOO_MANY:
      return new AdminError(AdminErrorCode.BUSY, `too many requests to ${address}`, details)
    case RemotingError.RESPONSE_MALFORMED:
      return new AdminError(
        AdminErrorCode.ANSWER_INVALID,
        `${address} returned a malformed response: ${error.message}`,
        { address },
      )
    default:
      return new AdminError(code, `${address}: ${reasonOf(error, address)}`, details)
  }
}

const QUERY = /^(?:AUTH_|INVOKE_BROKER_TO_)?(?:GET|LIST|QUERY|VIEW|SEARCH|PULL|COUNT|EXPLAIN)_/

/** Like `transportError`. A server may still apply a change that it has not answered, and the message says so. */
export function requestError(cause: unknown, address: string, requestCode: number): unknown {
  const error = transportError(cause, address, AdminErrorCode.BROKER_UNREACHABLE)
  const { code } = cause as ApogeeError
  const maybeSent = code === RemotingError.TIMEOUT || code === RemotingError.CLOSED
  if (maybeSent && error instanceof AdminError && !QUERY.test(requestCodeName(requestCode)))
    error.message += '; the outcome of the change is unknown'
  return error
}

const SOCKET_REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  EHOSTUNREACH: 'no route to host',
  ENETUNREACH: 'network is unreachable',
  ENOTFOUND: 'the hostname cannot be resolved',
  ETIMEDOUT: 'connection timed out',
}

/** Returns the reason of an error, without the address that the message already has. */
function reasonOf(error: ApogeeError, address: string): string {
  const { code } = (error.cause ?? {}) as { code?: unknown }
  if (typeof code === 'string' && Object.hasOwn(SOCKET_REASONS, code)) {
    return `${SOCKET_REASONS[code]} (${code})`
  }
  return error.message.replace(`${address}: `, '').replace(` ${address}`, '')
}

interface Meaning {
  readonly code: AdminErrorCode
  readonly retriable?: boolean
  readonly hint?: string
}

const MEANINGS: Readonly<Record<number, Meaning>> = {
  [ResponseCode.TOPIC_NOT_EXIST]: {
    code: AdminErrorCode.TOPIC_NOT_FOUND,
    hint: '`apogee topic list` shows the existing topics',
  },
  [ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST]: {
    code: AdminErrorCode.GROUP_NOT_FOUND,
    hint: '`apogee group list` shows the existing groups',
  },
  [ResponseCode.QUERY_NOT_FOUND]: { code: AdminErrorCode.KEY_NOT_FOUND },
  [ResponseCode.CONSUMER_NOT_ONLINE]: { code: AdminErrorCode.CONSUMER_NOT_ONLINE },
  [ResponseCode.NO_PERMISSION]: { code: AdminErrorCode.NO_PERMISSION },
  [ResponseCode.REQUEST_CODE_NOT_SUPPORTED]: { code: AdminErrorCode.NOT_SUPPORTED },
  [ResponseCode.SYSTEM_BUSY]: { code: AdminErrorCode.BUSY, retriable: true },
  [ResponseCode.SERVICE_NOT_AVAILABLE]: { code: AdminErrorCode.BUSY, retriable: true },
  [ResponseCode.FLOW_CONTROL]: { code: AdminErrorCode.BUSY, retriable: true },
  [ResponseCode.GO_AWAY]: { code: AdminErrorCode.BROKER_UNREACHABLE, retriable: true },
}

/** Mistakes in the administration of users have the code of a missing right. Apogee's remarks tell them apart. */
function meaningOfRemark(remark: string | null): Meaning | null {
  const code = /^\[((?:USERS?|ACL|ACCESS)_[A-Z_]+)\]/.exec(remark ?? '')?.[1]
  if (code === undefined) return null
  if (code === 'USER_NOT_FOUND') return { code: AdminErrorCode.USER_NOT_FOUND }
  if (code === 'ACCESS_CONTROL_OFF') {
    const hint = '`apogee access enable` takes effect when the server restarts'
    return { code: AdminErrorCode.NOT_SUPPORTED, hint }
  }
  return { code: AdminErrorCode.REFUSED, retriable: code === 'USERS_NOT_CONFIRMED' }
}

/** Converts an answer other than SUCCESS to an AdminError. */
export function answerError(
  response: Parameters<typeof ProxyRefusal.of>[0],
  address: string,
): AdminError {
  const refusal = ProxyRefusal.of(response, address)
  if (refusal !== null) return refusal
  // ACL 1 answers SYSTEM_ERROR. Only the exception in its remark tells that the permission is missing.
  const isDenied = response.remark?.includes('AclException') === true
  const known = isDenied ? ResponseCode.NO_PERMISSION : response.code
  const meaning = meaningOfRemark(response.remark) ??
    MEANINGS[known] ?? { code: AdminErrorCode.REFUSED }
  const remark = response.remark?.trim() || 'no reason given'
  const name = responseCodeName(response.code)
  return new AdminError(meaning.code, `${address} returned ${name}: ${remark.slice(0, 500)}`, {
    responseCode: response.code,
    address,
    retriable: meaning.retriable ?? false,
    ...(meaning.hint === undefined ? {} : { hint: meaning.hint }),
  })
}

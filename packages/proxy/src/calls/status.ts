import { ApogeeError } from '@apogee/base'
import { ResponseCode, responseCodeName } from '@apogee/protocol'
import { RemotingError, type Response } from '@apogee/remoting'
import { Code, type Status } from '../proto/mod.ts'

export const OK: Status = { code: Code.OK, message: 'OK' }

const names = new Map<number, string>(Object.entries(Code).map(([name, code]) => [code, name]))

/** Refuses a call. The client gets `status` in its answer, where it reads the code and shows the text. */
export class CallError extends ApogeeError {
  readonly status: Status

  constructor(code: Code, message: string, options?: { cause?: unknown }) {
    super(nameOf(code), message, options)
    this.status = { code, message }
  }
}

/** A refusal that can end when a master has been elected or restarted. */
export class BrokerUnavailable extends CallError {}

/** Returns the name of a code, as clients print it. */
export function nameOf(code: Code): string {
  return names.get(code) ?? String(code)
}

// The codes that a client treats in its own way: it waits before the next try after TOO_MANY_REQUESTS, and gives up when
// the request itself is wrong.
const CODES = new Map<number, Code>([
  [ResponseCode.SUCCESS, Code.OK],
  [ResponseCode.SYSTEM_BUSY, Code.TOO_MANY_REQUESTS],
  [ResponseCode.FLOW_CONTROL, Code.TOO_MANY_REQUESTS],
  [ResponseCode.POLLING_FULL, Code.TOO_MANY_REQUESTS],
  [ResponseCode.REQUEST_CODE_NOT_SUPPORTED, Code.NOT_IMPLEMENTED],
  [ResponseCode.MESSAGE_ILLEGAL, Code.BAD_REQUEST],
  [ResponseCode.INVALID_PARAMETER, Code.BAD_REQUEST],
  [ResponseCode.ILLEGAL_OPERATION, Code.BAD_REQUEST],
  [ResponseCode.NO_PERMISSION, Code.FORBIDDEN],
  [ResponseCode.TOPIC_NOT_EXIST, Code.TOPIC_NOT_FOUND],
  [ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, Code.CONSUMER_GROUP_NOT_FOUND],
  [ResponseCode.SUBSCRIPTION_PARSE_FAILED, Code.ILLEGAL_FILTER_EXPRESSION],
  [ResponseCode.FLUSH_DISK_TIMEOUT, Code.MASTER_PERSISTENCE_TIMEOUT],
  [ResponseCode.FLUSH_SLAVE_TIMEOUT, Code.SLAVE_PERSISTENCE_TIMEOUT],
  [ResponseCode.SLAVE_NOT_AVAILABLE, Code.HA_NOT_AVAILABLE],
])

/** Returns the code that stands for a ResponseCode of a broker. */
function codeOf(responseCode: number): Code {
  return CODES.get(responseCode) ?? Code.INTERNAL_SERVER_ERROR
}

/** Brokers with ACL 1.0 refuse with SYSTEM_ERROR. */
const ACCESS_CODES: readonly number[] = [ResponseCode.NO_PERMISSION, ResponseCode.SYSTEM_ERROR]
/** The remarks of access control. Its code is also that of a topic or group whose permission forbids a request. */
const ACCESS_REMARK =
  /username cannot be null|check signature failed|User:\S+ (?:is|has no) |AclException/

export function isAccessRefusal({ code, remark }: Pick<Response, 'code' | 'remark'>): boolean {
  return ACCESS_CODES.includes(code) && ACCESS_REMARK.test(remark ?? '')
}

/** Returns the error for a response that is not a success. */
export function refusedBy(address: string, response: Pick<Response, 'code' | 'remark'>): CallError {
  const reason = response.remark ?? responseCodeName(response.code)
  const code = isAccessRefusal(response) ? Code.UNAUTHORIZED : codeOf(response.code)
  const message = `${address}: ${reason}`
  return isUnavailable(response.code, reason)
    ? new BrokerUnavailable(code, message)
    : new CallError(code, message)
}

function isUnavailable(code: number, remark: string): boolean {
  // A follower refuses a recall with this code. After a send, it means that the message is stored.
  if (code === ResponseCode.SLAVE_NOT_AVAILABLE) return remark.endsWith('on its master')
  return code === ResponseCode.SERVICE_NOT_AVAILABLE && !remark.includes('disk is full')
}

/** Returns the status for an error: its own if it is a CallError, otherwise one for the connection that failed. */
export function statusOf(error: unknown): Status {
  if (error instanceof CallError) return error.status
  if (!(error instanceof ApogeeError)) {
    return {
      code: Code.INTERNAL_SERVER_ERROR,
      message: 'internal server error; see the server log',
    }
  }
  if (error.code === RemotingError.TIMEOUT)
    return { code: Code.PROXY_TIMEOUT, message: error.message }
  if (error.code === RemotingError.TOO_MANY) {
    return { code: Code.TOO_MANY_REQUESTS, message: error.message }
  }
  return { code: Code.INTERNAL_SERVER_ERROR, message: error.message }
}

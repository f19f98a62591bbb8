import { LogRecords } from '@apogee/ha'
import { encodeHeader, RequestCode, ResponseCode, ViewMessageRequestHeader } from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import type { LogReplication } from '@apogee/store'

const TIMEOUT_MS = 3000
/** The start of the remark with which Apache's broker says that no record begins at an offset. */
export const NO_RECORD = 'can not find message'

/** Returns a broker's log range from its runtime info. An Apache broker without files reports −1 as the start. */
export function logRangeOf(
  runtime: ReadonlyMap<string, string>,
): { min: number; end: number } | undefined {
  const min = Math.max(0, Number(runtime.get('commitLogMinOffset')))
  const end = Number(runtime.get('commitLogMaxOffset'))
  return Number.isSafeInteger(min) && Number.isSafeInteger(end) && min <= end
    ? { min, end }
    : undefined
}

/**
 * Whether the log of a master that speaks Apache's protocol lacks the end of this slave's log. That protocol compares
 * nothing, and would append other messages behind the slave's. The main port tells enough: the range of the master's log in
 * `runtime`, its answer to GET_BROKER_RUNTIME_INFO, and the record at the offset of the slave's last one. Rejects as
 * RemotingClient.invoke does.
 */
export async function lacksEndOf(
  log: LogReplication,
  master: { readonly address: string; readonly runtime: ReadonlyMap<string, string> },
  client: Pick<RemotingClient, 'invoke'>,
): Promise<boolean> {
  const { minOffset, written } = log
  if (written === minOffset) return false
  if (Number(master.runtime.get('commitLogMaxOffset')) < written) return true
  const last = await new LogRecords(log).before(written, minOffset)
  if (last === undefined || !(Number(master.runtime.get('commitLogMinOffset')) <= last.offset))
    return false
  const fields = encodeHeader(ViewMessageRequestHeader, { offset: last.offset, isForCopy: true })
  const request = { code: RequestCode.VIEW_MESSAGE_BY_ID, fields }
  const { body, code, remark } = await client.invoke(master.address, request, TIMEOUT_MS)
  if (code !== ResponseCode.SUCCESS) return remark?.startsWith(NO_RECORD) === true
  return LogRecords.printOf(last.offset, body).bytes !== last.bytes
}

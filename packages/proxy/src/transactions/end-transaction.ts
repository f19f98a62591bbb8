import {
  EndTransactionRequestHeader,
  encodeHeader,
  MessageSysFlag,
  RequestCode,
} from '@apogee/protocol'
import type { Names } from '../calls/names.ts'
import { CallError, OK } from '../calls/status.ts'
import type { GrpcCall } from '../grpc-call.ts'
import {
  Code,
  type EndTransactionRequest,
  type EndTransactionResponse,
  TransactionResolution,
  TransactionSource,
} from '../proto/mod.ts'
import type { Remote } from '../remote/remote.ts'
import { withSender } from '../remote/sender-fields.ts'
import type { Topics } from '../routes/topics.ts'
import { parseTransactionId } from '../sending/transaction-id.ts'

/** Answers EndTransaction. A producer that does not know the outcome yet is asked again by the broker. */
export async function endTransaction(
  { names, remote, topics }: { names: Names; remote: Remote; topics: Topics },
  request: EndTransactionRequest,
  call: GrpcCall,
): Promise<EndTransactionResponse> {
  const topic = names.topic(request.topic, call)
  const { brokerName, queueOffset, commitLogOffset, messageId } = parseTransactionId(
    request.transactionId,
  )
  const { resolution, source } = request
  const isCommit = resolution === TransactionResolution.COMMIT
  if (!isCommit && resolution !== TransactionResolution.ROLLBACK) return { status: OK }
  const address = await topics.brokerAddress(brokerName, topic)
  if (address === null) {
    const message = `the transaction is on ${brokerName}, which is not a broker of ${topic}`
    throw new CallError(Code.INVALID_TRANSACTION_ID, message)
  }
  const fields = encodeHeader(EndTransactionRequestHeader, {
    topic,
    producerGroup: topic,
    tranStateTableOffset: queueOffset,
    commitLogOffset,
    commitOrRollback: isCommit
      ? MessageSysFlag.TRANSACTION_COMMIT
      : MessageSysFlag.TRANSACTION_ROLLBACK,
    fromTransactionCheck: source === TransactionSource.SOURCE_SERVER_CHECK,
    msgId: messageId,
    transactionId: messageId,
  })
  const answer = remote.ask(address, RequestCode.END_TRANSACTION, withSender(fields, call.sender))
  await topics.orRefresh(topic, answer)
  return { status: OK }
}

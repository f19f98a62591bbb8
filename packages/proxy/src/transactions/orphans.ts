import { isMalformed, type Logger } from '@apogee/base'
import {
  CheckTransactionStateRequestHeader,
  inspectRecord,
  MessageConst,
  RECORD_OK,
  RecordView,
  RequestCode,
  ResponseCode,
  RpcRequestHeader,
} from '@apogee/protocol'
import { Action, type Handler, handler, refuse, success } from '@apogee/remoting'
import type { Client, ClientTable } from '../clients/client-table.ts'
import { clientMessage, resourceOf } from '../receiving/client-message.ts'
import { propertiesOf } from '../receiving/pop-reply.ts'
import type { Topics } from '../routes/topics.ts'
import { formatTransactionId } from '../sending/transaction-id.ts'

interface OrphansDeps {
  readonly log: Logger
  readonly clients: ClientTable
  topics(): Topics
}

/**
 * Makes the handler for the questions of brokers about transactions that nobody has ended. Any client that publishes the
 * topic can answer them.
 */
export function orphanHandler(deps: OrphansDeps): Handler {
  return handler({
    code: RequestCode.CHECK_TRANSACTION_STATE,
    lane: 'send',
    header: { ...CheckTransactionStateRequestHeader, ...RpcRequestHeader },
    handle({ header, body, connection }) {
      const brokerName = header.bname ?? deps.topics().brokerNameOf(connection.name)
      if (brokerName === null) return refuse(ResponseCode.SYSTEM_ERROR, 'unknown broker')
      const problem = passOn(deps, brokerName, header, body)
      return problem === null ? success() : refuse(ResponseCode.SYSTEM_ERROR, problem)
    },
  })
}

/** Returns why no producer could be asked, or null. */
function passOn(
  deps: OrphansDeps,
  brokerName: string,
  header: CheckTransactionStateRequestHeader,
  body: Buffer,
): string | null {
  const record = new RecordView()
  if (inspectRecord(body, 0, body.length, record) !== RECORD_OK) return 'the record is malformed'
  const properties = propertiesOf(body, record)
  const topic = properties.get(MessageConst.PRODUCER_GROUP) ?? ''
  const transactionId = formatTransactionId({
    brokerName,
    queueOffset: header.tranStateTableOffset,
    commitLogOffset: header.commitLogOffset,
    messageId: properties.get(MessageConst.UNIQ_KEY) ?? '-',
  })
  const message = clientMessage(body, record, properties, {
    topic: resourceOf(topic, ''),
    namespace: '',
    reconsumeTimes: 0,
  })
  if (isMalformed(message)) return `the body cannot be read: ${message.detail}`
  const commandFor = ({ namespace }: Client) => ({
    recoverOrphanedTransactionCommand: {
      message: { ...message, topic: resourceOf(topic, namespace) },
      transactionId,
    },
  })
  // A producer of the remoting protocol can give its group the name of any topic.
  const name =
    properties.get(MessageConst.REAL_TOPIC) ??
    body.toString('utf8', record.topicStart, record.topicEnd)
  const rights = [{ type: 'Topic', name, actions: Action.Pub }] as const
  if (deps.clients.sendToProducer(topic, rights, commandFor)) return null
  deps.log.debug(
    { event: 'proxy_orphan_without_producer', topic, brokerName },
    'A transaction check was not forwarded, because no producer of its topic is connected',
  )
  return `no producer of topic ${topic} is connected`
}

// The requests that a client sends to a record's store host. They name a log offset, but no broker.
import { isMalformed } from '@apogee/base'
import {
  ConsumerSendMsgBackRequestHeader,
  decodeRecord,
  encodeFrame,
  MessageConst,
  type MessageExt,
  RequestCode,
  ResponseCode,
  ViewMessageRequestHeader,
} from '@apogee/protocol'
import {
  type Answer,
  type Handler,
  handler,
  type Request,
  type ServerSigner,
} from '@apogee/remoting'
import { type AskDeps, ask, failureOf, frameOf } from './ask-broker.ts'
import { isRefusal, refusal, unavailable } from './refusals.ts'
import type { ReplicaSet } from './replica-set.ts'

interface RecordDeps extends AskDeps {
  signer: ServerSigner | null
}

type SendBack = Request<ConsumerSendMsgBackRequestHeader>

const NOT_LOCATED = refusal(
  'broker_not_named',
  'the request names no broker, and its offset and message ID do not identify a message on a running broker',
)
const AMBIGUOUS = refusal(
  'broker_not_named',
  'several brokers have a message at this offset: connect to a NameServer, and query by message ID or key',
)

/** The broker checks the client's own signature, so the proxy needs no permission for these. */
export function recordHandlers(deps: RecordDeps): Handler[] {
  return [
    handler({
      code: RequestCode.CONSUMER_SEND_MSG_BACK,
      lane: 'send',
      access: 'anybody',
      header: ConsumerSendMsgBackRequestHeader,
      async handle(request) {
        const owner = await ownerOf(deps, request)
        if (owner === null) return failureOf(deps, [NOT_LOCATED])
        const answer = await ask(deps, request, frameOf(request, 0), owner)
        return isRefusal(answer) ? failureOf(deps, [answer]) : answer
      },
    }),
    handler({
      code: RequestCode.VIEW_MESSAGE_BY_ID,
      lane: 'admin',
      access: 'anybody',
      header: ViewMessageRequestHeader,
      handle: (request) => viewMessage(deps, request),
    }),
  ]
}

/**
 * Finds the broker whose record at the offset has the message's ID. Another proxy may have delivered the message, so this
 * one cannot rely on remembering it.
 */
function ownerOf(deps: RecordDeps, request: SendBack): Promise<ReplicaSet | null> {
  const { originMsgId, originTopic } = request.header
  const bytes = viewFrame(deps, request)
  const withSameId: ReplicaSet[] = []
  return new Promise((resolve) => {
    const lookups = deps.directory.all.map(async (replicaSet) => {
      const message = messageOf(await ask(deps, request, bytes, replicaSet))
      if (message?.properties.get(MessageConst.UNIQ_KEY) !== originMsgId) return
      // A message that was forwarded to another topic keeps its ID.
      if (isOfTopic(message, originTopic)) resolve(replicaSet)
      withSameId.push(replicaSet)
    })
    // The application can have changed the topic of its message object.
    void Promise.all(lookups).then(() => resolve(withSameId.length === 1 ? withSameId[0]! : null))
  })
}

/** The proxy signs this request itself, and its response never reaches the client. */
function viewFrame({ signer }: RecordDeps, request: SendBack): Buffer {
  const { header, language, opaque, serializeType, version } = request
  const code = RequestCode.VIEW_MESSAGE_BY_ID
  const unsigned = new Map([['offset', String(header.offset)]])
  const fields = signer?.of(code).sign(unsigned, null) ?? unsigned
  return encodeFrame({ code, fields, flag: 0, language, opaque, serializeType, version })
}

/** Returns a message only if every other broker has confirmed that it has none at this offset. */
async function viewMessage(deps: RecordDeps, request: Request<unknown>): Promise<Answer> {
  const { directory } = deps
  const absent = directory.names.find((name) => directory.get(name) === undefined)
  if (absent !== undefined) return failureOf(deps, [unavailable(absent, 'it is not registered')])
  const bytes = frameOf(request, 0)
  const answers = await Promise.all(directory.all.map((one) => ask(deps, request, bytes, one)))
  const possible = answers.filter(({ code }) => code !== ResponseCode.SYSTEM_ERROR)
  if (possible.length === 0) return failureOf(deps, answers)
  const failures = possible.filter(({ code }) => code !== ResponseCode.SUCCESS)
  if (failures.length > 0) return failureOf(deps, failures)
  return possible.length === 1 ? possible[0]! : failureOf(deps, [AMBIGUOUS])
}

function messageOf({ body, code }: Answer): MessageExt | null {
  if (code !== ResponseCode.SUCCESS) return null
  const message = decodeRecord(body!)
  return isMalformed(message) ? null : message
}

function isOfTopic({ properties, topic }: MessageExt, wanted: string | null): boolean {
  return wanted === topic || wanted === properties.get(MessageConst.RETRY_TOPIC)
}

import { isMalformed } from '@apogee/base'
import { parseOffsetMsgId } from '@apogee/protocol'
import { usageError } from '../../admin-error.ts'
import type { FoundMessage } from '../../operations/message/found-message.ts'
import { sendAgain } from '../../operations/message/resent-place.ts'
import { type AdminCommand, type CommandContext, type CommandOutput, command } from '../command.ts'
import { searchExtras } from '../shared/cut-result.ts'
import { consumeDirectly } from '../shared/direct-consume.ts'
import {
  MESSAGE_AND_BODY_COLUMNS,
  messageRow,
  messageView,
  withWaiting,
} from '../shared/message-rows.ts'
import { firstOf } from '../shared/one-message.ts'
import { LMQ_CLUSTER, TOPIC } from '../shared/options.ts'
import { column, numbers, table } from '../shared/output.ts'

interface ByIdOptions {
  readonly topic: string
  readonly msgIds: readonly string[]
  readonly group?: string
  readonly clientId?: string
  readonly isSentAgain?: boolean
  readonly charset?: string
}

const GROUP = {
  flags: '-g, --consumerGroup <group>',
  key: 'group',
  help: 'deliver the message to a consumer of this group',
}
const CLIENT = {
  flags: '-d, --clientId <id>',
  key: 'clientId',
  help: 'deliver to this consumer; default any',
}

/**
 * Java: QueryMsgByIdSubCommand. Codes 33, 105 and 12; 203, 208, 300 for what groups did with the message; 309 with -g; 310
 * with -s.
 */
export const queryMsgById: AdminCommand = command<ByIdOptions>({
  name: 'queryMsgById',
  path: null,
  summary: 'Show messages by offset ID, deliver them to a consumer, or resend them',
  options: [
    TOPIC,
    {
      flags: '-i, --msgId <list>',
      key: 'msgIds',
      help: 'offset IDs or message IDs, separated by commas',
      type: 'list',
      required: true,
    },
    GROUP,
    CLIENT,
    {
      flags: '-s, --sendMessage <boolean>',
      key: 'isSentAgain',
      help: 'send the message to its topic again',
      type: 'boolean',
    },
    { flags: '-u, --unitName <name>', key: 'unitName', help: 'unit', ignored: true },
    { flags: '-f, --bodyFormat <charset>', key: 'charset', help: 'character set of the body' },
    LMQ_CLUSTER,
  ],
  examples: ['queryMsgById -n 10.0.0.1:9876 -t orders -i 0A00000100002A9F0000000000001C2E'],
  async run(context, options) {
    const { topic, msgIds, group, clientId, isSentAgain, charset } = options
    const messages: FoundMessage[] = []
    for (const id of msgIds) messages.push(await messageOf(context, topic, id))
    if (isSentAgain === true) return resend(context, messages)
    if (group !== undefined) return consumeDirectly(context, group, clientId, messages)
    const [only] = messages
    if (only === undefined) throw usageError('--msgId is empty')
    if (messages.length === 1) return messageView(context, only, charset)
    return table(
      withWaiting(MESSAGE_AND_BODY_COLUMNS, messages),
      messages.map((one) => messageRow(one, charset)),
    )
  },
})

/** Finds a message by its offset id or, as Java's command does too, by the id that its producer gave it. */
async function messageOf(
  { admin }: CommandContext,
  topic: string,
  id: string,
): Promise<FoundMessage> {
  if (!isMalformed(parseOffsetMsgId(id))) return admin.messages.byOffsetId(id)
  return firstOf(id, await admin.messages.find({ id, topic }))
}

async function resend(
  { admin }: CommandContext,
  messages: readonly FoundMessage[],
): Promise<CommandOutput> {
  const columns = [
    column('msgId', 'MESSAGE ID'),
    column('status', 'STATUS'),
    column('newOffsetMsgId', 'NEW OFFSET ID'),
    column('broker', 'BROKER'),
    numbers('queueId', 'QUEUE'),
    numbers('queueOffset', 'OFFSET'),
  ]
  const open = messages.find(({ waitsFor }) => waitsFor === 'transaction')
  if (open !== undefined) throw usageError(`the transaction of ${open.msgId} is not committed`)
  const rows = []
  for (const message of messages) {
    const sent = await sendAgain(admin, message)
    rows.push({
      msgId: message.msgId,
      status: sent.status,
      newOffsetMsgId: sent.offsetMsgId,
      broker: sent.brokerName,
      queueId: sent.queueId,
      queueOffset: sent.queueOffset,
    })
  }
  return table(columns, rows)
}

interface ByUniqKeyOptions {
  readonly topic: string
  readonly msgId: string
  readonly group?: string
  readonly clientId?: string
  readonly areAllShown?: boolean
  readonly max: number
  readonly beginMs?: number
  readonly endMs?: number
}

/** Java: QueryMsgByUniqueKeySubCommand. Codes 105, 12; 203, 208, 300; 309 with -g. */
export const queryMsgByUniqueKey: AdminCommand = command<ByUniqKeyOptions>({
  name: 'queryMsgByUniqueKey',
  path: null,
  summary: 'Show a message by its producer-assigned ID',
  options: [
    {
      flags: '-i, --msgId <id>',
      key: 'msgId',
      help: 'message ID, 32 hex digits',
      required: true,
    },
    GROUP,
    CLIENT,
    TOPIC,
    { flags: '-a, --showAll', key: 'areAllShown', help: 'show all messages with this ID' },
    { flags: '--max <count>', key: 'max', help: 'result limit for -a', type: 'int', default: 32 },
    {
      flags: '-s, --startTime <time>',
      key: 'beginMs',
      help: 'stored at or after',
      type: 'time',
    },
    { flags: '-e, --endTime <time>', key: 'endMs', help: 'stored before', type: 'time' },
    LMQ_CLUSTER,
  ],
  examples: ['queryMsgByUniqueKey -t orders -i 7F0000010A2C18B4AAC2937E5E2B0000'],
  async run(context, { topic, msgId, group, clientId, areAllShown, ...range }) {
    const found = await context.admin.messages.byUniqKey(topic, msgId, range)
    if (group !== undefined) {
      return consumeDirectly(context, group, clientId, [firstOf(msgId, found)])
    }
    const { results } = found
    const [first] = results
    if (areAllShown === true || first === undefined) {
      return table(
        withWaiting(MESSAGE_AND_BODY_COLUMNS, results),
        results.map((one) => messageRow(one)),
        searchExtras(found, '--max'),
      )
    }
    return messageView(context, first)
  },
})

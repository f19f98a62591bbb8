import { SKIP_REASONS } from '../../operations/standby/saved-records.ts'
import type {
  UnreplicatedOptions,
  UnreplicatedPage,
  UnreplicatedRecord,
} from '../../operations/standby/unreplicated.ts'
import { type AdminCommand, command, type Row, type TableOutput } from '../command.ts'
import { column, countOf, numbers, table, wide } from '../shared/output.ts'
import { SITE_SELECTION } from './site-selection.ts'

const COLUMNS = [
  column('msgId', 'MESSAGE ID'),
  column('topic', 'TOPIC'),
  column('keys', 'KEYS'),
  column('storedAtMs', 'STORED'),
  column('status', 'STATUS'),
  ...wide(
    column('broker', 'BROKER'),
    numbers('queueId', 'QUEUE'),
    column('tags', 'TAGS'),
    column('dueAtMs', 'DUE'),
  ),
]

function rowOf({ message, status }: UnreplicatedRecord, withBody: boolean): Row {
  const {
    brokerName: broker,
    dueMs: dueAtMs,
    keys,
    msgId,
    queueId,
    storeMs: storedAtMs,
    tags,
    topic,
  } = message
  const content = withBody && { properties: message.properties, bodyBase64: message.body }
  return { msgId, topic, keys, storedAtMs, status, broker, queueId, tags, dueAtMs, ...content }
}

/** Shows the messages of applications, and counts the other records. */
async function* show(
  pages: AsyncIterable<UnreplicatedPage>,
  outcome: UnreplicatedRecord['status'],
  withBody = false,
): AsyncGenerator<TableOutput> {
  const counts = new Map<string, number>()
  let isContinued = false
  for await (const { problems, records } of pages) {
    for (const { status } of records) counts.set(status, (counts.get(status) ?? 0) + 1)
    const rows = records
      .filter(({ status }) => status !== 'system' && status !== 'copy')
      .map((one) => rowOf(one, withBody))
    if (rows.length + problems.length === 0) continue
    yield { ...table(COLUMNS, rows, { problems }), isContinued }
    isContinued ||= rows.length > 0
  }
  const warnings = Object.entries(SKIP_REASONS).flatMap(([reason, text]) =>
    counts.has(reason)
      ? `${countOf(counts.get(reason)!, 'record')} skipped as ${reason}: ${text}`
      : [],
  )
  const [failed = 0, held = 0] = [counts.get('failed'), counts.get('held')]
  if (failed > 0) {
    const behind = held === 0 ? '' : `, and ${held} held to keep their order`
    warnings.push(
      `${countOf(failed, 'message')} failed${behind}: remove the cause and repeat \`apogee standby resend\`, or add --dismiss to give them up. Do so before the resent messages expire, or they will be sent again`,
    )
  }
  const notes = [`${countOf(counts.get(outcome) ?? 0, 'message')} ${outcome}`]
  yield { ...table(COLUMNS, [], { notes, warnings }), isContinued }
}

/**
 * Sends GET_BROKER_CLUSTER_INFO, GET_BROKER_RUNTIME_INFO, GET_BROKER_CONFIG, GET_ALL_TOPIC_CONFIG, VIEW_MESSAGE_BY_ID,
 * GET_TOPIC_CONFIG, QUERY_MESSAGE and SAVED_TAILS.
 */
export const standbyUnreplicated: AdminCommand = command<
  UnreplicatedOptions & { withBody?: boolean }
>({
  name: null,
  path: ['standby', 'unreplicated'],
  summary:
    'List the messages that only a former primary site, or the discarded side of a divergence, had',
  options: [
    { flags: '--bodies', key: 'withBody', help: 'include bodies and properties in JSON and YAML' },
    ...SITE_SELECTION,
  ],
  examples: ['standby unreplicated', 'standby unreplicated --bodies -o json'],
  isResumable: true,
  run: ({ admin, signal }, options) =>
    show(admin.standby.unreplicated({ ...options, signal }), 'pending', options.withBody),
})

/** Like `standby unreplicated`, and 105, 310. */
export const standbyResend: AdminCommand = command<UnreplicatedOptions & { dismisses?: boolean }>({
  name: null,
  path: ['standby', 'resend'],
  summary: 'Send the unreplicated messages to the current primary',
  options: [
    {
      flags: '--dismiss',
      key: 'dismisses',
      help: 'mark them as handled without sending them',
      atMostOneOf: 'mode',
    },
    {
      flags: '--exclude <topics>',
      key: 'excludedTopics',
      help: 'dismiss the messages of these topics, separated by commas',
      type: 'list',
      atMostOneOf: 'mode',
    },
    ...SITE_SELECTION,
  ],
  examples: ['standby resend', 'standby resend --dismiss'],
  isResumable: true,
  damage: ({ dismisses }) =>
    dismisses
      ? 'The unreplicated messages will not be delivered or listed again. Their files stay in diverged/.'
      : 'Consumers will receive the unreplicated messages after newer ones, even those that they processed at the old site.',
  run: ({ admin, signal }, options) =>
    show(admin.standby.resend({ ...options, signal }), options.dismisses ? 'dismissed' : 'resent'),
})

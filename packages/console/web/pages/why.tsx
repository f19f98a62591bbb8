import { useMemo } from 'preact/hooks'
import type { Row } from '../lib/api.ts'
import { formatTime } from '../lib/format.ts'
import { useCall } from '../lib/hooks.ts'
import { type Text, t } from '../lib/i18n.ts'
import { Await, Loading, Notice, Sentence } from '../parts/notices.tsx'
import { BlockingMessage } from './skip.tsx'

const FINDINGS: Readonly<Record<Row<'groups.why'>['code'], Text>> = {
  NO_CONSUMER: 'No consumer is online',
  CONSUME_DISABLED: 'Consumption is disabled',
  SUBSCRIPTION_MISMATCH: 'Subscriptions are inconsistent',
  BROKER_NOT_IN_ROUTE: 'A broker is missing from the route',
  BROKER_UNREACHABLE: 'A broker is not responding',
  QUEUE_WITHOUT_OWNER: 'A queue has no owner',
  DUPLICATE_CLIENT_ID: 'Several processes share a client ID',
  QUEUE_OWNED_TWICE: 'A queue has two owners',
  OFFSET_OUT_OF_RANGE: 'An offset is out of range',
  MESSAGES_EXPIRING: 'Unread messages are about to expire',
  QUEUE_STUCK: 'A queue is stuck',
  REQUESTS_REFUSED: 'A broker refused requests of the group',
  MESSAGE_UNDECODABLE: 'Undecodable messages were skipped',
  RATE_LIMITED: 'The group is rate-limited',
  TTL_EXPIRED: 'Messages have exceeded their TTL',
  CLIENT_SILENT: 'A consumer is not responding',
  SLOW_HANDLER: 'The handler is slow',
  FAILING_HANDLER: 'The handler is failing',
  RETRY_GROWS: 'Retries are increasing',
  DLQ_GROWS: 'Dead letters are increasing',
  LAG_GROWS: 'The lag is growing',
}
const TONES = { error: 'bad', warning: 'warning', info: 'info' } as const
const FINDINGS_SHOWN = 4

/** Shows the causes that are plain at once, and adds the others when the group has been watched. */
export function Why({ group }: { group: string }) {
  const quick = useCall('groups.why', { group, isQuick: true })
  const whole = useCall('groups.why', { group })
  const isWatching = whole.data === undefined && whole.error === undefined
  const endedMs = useMemo(() => Date.now(), [whole.data])
  if (isWatching) {
    return (
      <>
        <Findings findings={quick.data?.results ?? []} />
        <Loading text="Watching the group for six seconds…" />
      </>
    )
  }
  return (
    <Await of={whole}>
      {({ results }) => (
        <>
          {results.length === 0 && (
            <Notice
              tone="good"
              title={t(
                'No cause was found: no queue was stuck, and the group is not falling behind.',
              )}
            />
          )}
          <Findings findings={results} />
          <p class="muted">
            {t('The group was watched for the six seconds before {time}.', {
              time: formatTime(endedMs),
            })}
          </p>
        </>
      )}
    </Await>
  )
}

function Findings({ findings }: { findings: readonly Row<'groups.why'>[] }) {
  const notices = findings.map(({ blocking, code, hint, message, severity }) => (
    <Notice key={message} tone={TONES[severity]} title={t(FINDINGS[code])}>
      <Sentence text={message} />
      <Sentence text={hint} />
      {blocking && <BlockingMessage {...blocking} />}
    </Notice>
  ))
  return (
    <>
      {notices.slice(0, FINDINGS_SHOWN)}
      {notices.length > FINDINGS_SHOWN && (
        <details>
          <summary>{t('and {n} more', { n: notices.length - FINDINGS_SHOWN })}</summary>
          <div class="stack">{notices.slice(FINDINGS_SHOWN)}</div>
        </details>
      )}
    </>
  )
}

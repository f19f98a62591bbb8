// The state of a broker's scrub, and the damage that the broker has found.

import type { Row } from '../lib/api.ts'
import { formatPercent, formatSpan } from '../lib/format.ts'
import { type Text, t } from '../lib/i18n.ts'
import { Badge } from './frame.tsx'
import { Notice } from './notices.tsx'

type Replica = Row<'cluster.replicas'>
type Summary = NonNullable<Replica['damage']>
type Unrepaired = Summary['unrepaired'][number]

const KINDS: Readonly<Record<string, Text>> = {
  record: 'Commit log',
  log_file: 'Commit log file',
  queue: 'Consume queue',
  index: 'Key index',
  table: 'Metadata table',
  raft_state: 'Raft state',
}

/** Returns the rows for a broker's card. Brokers without a scrub have none. */
export function scrubFacts({ scrub }: Replica) {
  if (scrub === null) return []
  const { lastPassAtMs } = scrub
  const last =
    lastPassAtMs === null
      ? t('None yet')
      : t('{span} ago', { span: formatSpan(Math.max(0, Date.now() - lastPassAtMs)) })
  return [
    [t('Scrub'), <Scrub key="scrub" scrub={scrub} />],
    [t('Last full scrub'), last],
  ] as const
}

function Scrub({ scrub }: { scrub: NonNullable<Replica['scrub']> }) {
  const { isOverdue, progress, state } = scrub
  if (state === 'off') return <Badge tone="warning">{t('Turned off')}</Badge>
  return (
    <span class="disk">
      {state === 'running' && (
        <span class="bar info">
          <span style={{ width: `${progress * 100}%` }} />
        </span>
      )}
      {state === 'running' ? formatPercent(progress) : t('Idle')}
      {isOverdue && <Badge tone="warning">{t('Overdue')}</Badge>}
    </span>
  )
}

export function DamageNotices({ replica: { damage, name } }: { replica: Replica }) {
  if (damage === null) return null
  const { lostCount, lostMessages, repaired, repairedCount, unrepaired } = damage
  const lost = unrepaired.filter(({ isLost }) => isLost)
  const pending = unrepaired.filter(({ isLost }) => !isLost)
  const pendingCount = damage.unrepairedCount - lostCount + damage.untrackedCount
  return (
    <>
      {lostCount > 0 && (
        <Notice tone="bad" title={t('{name} has damaged data without an intact copy', { name })}>
          {lostMessages > 0 && <p>{t('Lost messages: {n}', { n: lostMessages })}</p>}
          <Places places={lost} count={lostCount} />
          <p>
            {t(
              'Start any replica that is down. If none has a copy, restore a backup or resend the data.',
            )}
          </p>
        </Notice>
      )}
      {pendingCount > 0 && (
        <Notice tone="warning" title={t('{name} has damage that awaits repair', { name })}>
          <Places places={pending} count={pendingCount} />
          <p>{t('Start any replica that is down, and check the disk.')}</p>
        </Notice>
      )}
      {repairedCount > 0 && (
        <Notice tone="warning" title={t('{name} has repaired damage since its start', { name })}>
          <Places places={repaired} count={repairedCount} />
          <p>{t('Check the disk, and replace it unless the damage has another known cause.')}</p>
        </Notice>
      )}
    </>
  )
}

type Place = Summary['repaired'][number] & Partial<Unrepaired>

function Places({ count, places }: { places: readonly Place[]; count: number }) {
  return (
    <ul>
      {places.map((place, at) => (
        <PlaceItem key={at} place={place} />
      ))}
      <More n={count - places.length} />
    </ul>
  )
}

function PlaceItem({ place }: { place: Place }) {
  const { file, from, kind, lostMessages = 0, messages = [], to } = place
  const label = KINDS[kind]
  const omitted = messages.reduce((rest, range) => rest - (range.to - range.from), lostMessages)
  return (
    <li>
      {label === undefined ? kind : t(label)} <code>{file}</code>
      {from !== undefined && ` · ${offsetsText(from, to ?? from + 1)}`}
      {messages.length > 0 && (
        <ul>
          {messages.map((range, at) => (
            <li key={at}>
              <code>{range.topic}</code>
              {` · ${t('Queue')} ${range.queueId} · ${offsetsText(range.from, range.to)}`}
            </li>
          ))}
          <More n={omitted} />
        </ul>
      )}
    </li>
  )
}

function More({ n }: { n: number }) {
  return n > 0 ? <li>{t('and {n} more', { n })}</li> : null
}

/** Offsets have no separators, so that they can be pasted into a command. */
function offsetsText(from: number, to: number): string {
  return to - from <= 1
    ? t('offset {offset}', { offset: String(from) })
    : t('offsets {first} to {last}', { first: String(from), last: String(to - 1) })
}

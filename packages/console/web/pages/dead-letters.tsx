import { useEffect, useMemo, useState } from 'preact/hooks'
import type { Row } from '../lib/api.ts'
import { decodeInput } from '../lib/decoding.ts'
import { useCall, useMay, usePages } from '../lib/hooks.ts'
import { t } from '../lib/i18n.ts'
import { href, param, setParams } from '../lib/route.ts'
import { state } from '../lib/state.ts'
import { DecodingForm } from '../parts/decoding.tsx'
import { Opener } from '../parts/dialog.tsx'
import { Badge, Card, Check, Input, Page } from '../parts/frame.tsx'
import { MessagesFoot, MessageTable, messageKey } from '../parts/messages.tsx'
import { Await, Failure, Loading, Problems, Sentence } from '../parts/notices.tsx'
import { type Column, List } from '../parts/table.tsx'
import { Clip, Figure, GroupLink, TopicLink } from '../parts/values.tsx'
import { ResolveDialog } from './resolve.tsx'

type Letter = Row<'deadLetters.newest'>

const STATES = {
  open: ['open', 'bad'],
  resent: ['resent', 'good'],
  resolved: ['dismissed', 'plain'],
} as const

export function DeadLetterGroupsPage() {
  const topics = useCall('topics.list', {}, 10_000)
  const groups = useMemo(
    () =>
      topics.data?.results.flatMap(({ kind, topic }) =>
        kind === 'dlq' ? [topic.slice('%DLQ%'.length)] : [],
      ) ?? [],
    [topics.data],
  )
  const [shown, setShown] = useState<readonly string[]>([])
  const counts = useCall('deadLetters.count', shown.length > 0 ? { groups: shown } : null, 10_000)
  const countOf = (group: string) => counts.data?.find((one) => one.group === group)
  return (
    <Page title={t('Dead letters')}>
      <Await of={topics}>
        {() => (
          <Card>
            <Failure error={counts.error} />
            <List
              label={t('Groups')}
              rows={groups}
              keyOf={String}
              textOf={String}
              onPage={setShown}
              empty={t(
                'No group has dead letters. A message is dead-lettered when its last retry fails.',
              )}
              columns={[
                {
                  title: t('Group'),
                  cell: (group) => (
                    <>
                      <a href={href(['dead-letters', group])}>{group}</a>
                      <Sentence text={countOf(group)?.problem} />
                    </>
                  ),
                },
                {
                  title: t('Open dead letters'),
                  kind: 'number',
                  cell: (group) => <Figure value={countOf(group)?.open} />,
                },
              ]}
            />
          </Card>
        )}
      </Await>
    </Page>
  )
}

export function DeadLettersPage({ group }: { group: string }) {
  const includesResolved = param('all') !== undefined
  const text = param('text')
  const [keys, setKeys] = useState<ReadonlySet<string>>(new Set())
  // A refresh could push selected rows off the page, and a filter reads every dead letter.
  const everyMs = keys.size === 0 && text === undefined ? 5000 : undefined
  const query = { group, includesResolved, text, decode: decodeInput() }
  const list = usePages('deadLetters.newest', query, 0, everyMs)
  const { data, error, isLoading, more, pages, rows } = list
  const asOf = pages[0]?.asOf
  const onlyOpen = includesResolved && asOf ? { group, text, asOf, max: 1 } : null
  const open = useCall('deadLetters.newest', onlyOpen).data
  const mayResolve = useMay({ type: 'Group', name: group, action: 'Update' })
  useEffect(() => setKeys(new Set()), [state.changes, text])
  const selected = rows.filter((row) => keys.has(messageKey(row)))
  const opener = (label: string, letters: readonly Letter[] | null, isResend: boolean) => {
    const count = letters?.length ?? (includesResolved ? open : pages[0])?.total ?? 0
    return (
      <Opener text={label} disabled={count === 0} {...(letters && isResend && { kind: 'primary' })}>
        {(onClose) => (
          <ResolveDialog
            shown={{ group, text, asOf, letters, count }}
            isResend={isResend}
            onClose={onClose}
          />
        )}
      </Opener>
    )
  }
  const actions = mayResolve && (
    <>
      {opener(t('Resend selected'), selected, true)}
      {opener(t('Dismiss selected'), selected, false)}
      {opener(t(text ? 'Resend all matching' : 'Resend all open'), null, true)}
    </>
  )
  return (
    <Page title={group} parent={[t('Dead letters'), href(['dead-letters'])]} actions={actions}>
      <Card>
        <div class="tools">
          <span>
            {t('Group')}: <GroupLink group={group} />
          </span>
          <Input label={t('Filter')} value={text ?? ''} onInput={(text) => setParams({ text })} />
          <Check
            label={t('Show resent and dismissed')}
            checked={includesResolved}
            onInput={(is) => setParams({ all: is ? 1 : null })}
          />
        </div>
        <DecodingForm hasColumns />
        <Failure error={error} />
        <Problems problems={data?.problems} />
        {data === undefined && isLoading && <Loading />}
        {data !== undefined && (
          <>
            <MessageTable
              rows={rows}
              empty={t(
                text ? 'Nothing matches the search.' : 'The group has no open dead letters.',
              )}
              first={mayResolve && selection(rows, keys, setKeys)}
              middle={letterColumns(rows)}
            />
            <MessagesFoot
              rows={rows}
              more={more}
              isLoading={isLoading}
              summary={t('{n} of {count} shown, {selected} selected.', {
                n: rows.length,
                count: data.total,
                selected: selected.length,
              })}
            />
          </>
        )}
      </Card>
    </Page>
  )
}

function letterColumns(rows: readonly Letter[]): (Column<Letter> | false)[] {
  return [
    {
      title: t('State'),
      cell: (row) => <Badge tone={STATES[row.state][1]}>{t(STATES[row.state][0])}</Badge>,
    },
    {
      title: t('Topic'),
      cell: ({ originTopic }) => originTopic !== null && <TopicLink topic={originTopic} />,
    },
    rows.some(({ deadLetterReason }) => deadLetterReason !== undefined) && {
      title: t('Reason'),
      cell: ({ deadLetterReason }) => <Clip text={deadLetterReason} />,
    },
    { title: t('Attempts'), kind: 'number', cell: ({ reconsumeTimes }) => reconsumeTimes },
  ]
}

function selection(
  rows: readonly Letter[],
  keys: ReadonlySet<string>,
  setKeys: (keys: ReadonlySet<string>) => void,
): Column<Letter> {
  const box = (label: string, letters: readonly Letter[]) => {
    const own = letters.map(messageKey)
    const checked = own.every((key) => keys.has(key))
    const toggle = (): void =>
      setKeys(new Set(checked ? [...keys].filter((key) => !own.includes(key)) : [...keys, ...own]))
    return <input type="checkbox" aria-label={label} checked={checked} onChange={toggle} />
  }
  return {
    title: t('Select all'),
    kind: 'control',
    head: box(t('Select all'), rows),
    cell: (row) => box(t('Select {id}', { id: row.msgId }), [row]),
  }
}

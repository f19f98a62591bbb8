import { useMemo } from 'preact/hooks'
import type { Row } from '../lib/api.ts'
import { formatNumber, formatSpan } from '../lib/format.ts'
import { useCall } from '../lib/hooks.ts'
import { t } from '../lib/i18n.ts'
import { param, setParams } from '../lib/route.ts'
import { Badge, Card, Check, Page } from '../parts/frame.tsx'
import { Await } from '../parts/notices.tsx'
import { type Column, List } from '../parts/table.tsx'
import { Figure, GroupLink, Lag, TopicLink } from '../parts/values.tsx'

type Group = Row<'groups.overview'>
type FigureName = 'oldestAgeMs' | 'inflight' | 'deadLetters' | 'consumeTps'

const TOPICS_SHOWN = 3
/** The index of the lag in `groupColumns`. */
const LAG_COLUMN = 2

function figure(title: string, name: FigureName, format = formatNumber): Column<Group> {
  const cell = (row: Group) => <Figure value={row[name]} format={format} />
  return { title, kind: 'number', cell, sort: (row) => row[name] }
}

export function groupColumns(): Column<Group>[] {
  const offline = (lag: number | null) => (
    <Badge tone={lag ? 'warning' : 'plain'}>{t('offline')}</Badge>
  )
  return [
    {
      title: t('Group'),
      cell: ({ group }) => <GroupLink group={group} />,
      sort: ({ group }) => group,
    },
    {
      title: t('Topics'),
      cell: ({ topics }) => (
        <span class="words">
          {topics.slice(0, TOPICS_SHOWN).map(({ topic }) => (
            <TopicLink key={topic} topic={topic} />
          ))}
          {topics.length > TOPICS_SHOWN && (
            <span class="muted">{t('and {n} more', { n: topics.length - TOPICS_SHOWN })}</span>
          )}
        </span>
      ),
    },
    { title: t('Lag'), kind: 'number', cell: (row) => <Lag {...row} />, sort: ({ lag }) => lag },
    figure(t('Oldest'), 'oldestAgeMs', (ms) => (ms === 0 ? '–' : formatSpan(ms))),
    figure(t('In flight'), 'inflight'),
    figure(t('Dead letters'), 'deadLetters'),
    figure(t('Per second'), 'consumeTps'),
    {
      title: t('Members'),
      kind: 'number',
      cell: ({ lag, members }) => (members === 0 ? offline(lag) : <Figure value={members} />),
      sort: ({ members }) => members,
    },
  ]
}

export function GroupsPage() {
  const groups = useCall('groups.overview', {}, 10_000)
  const hasSystem = param('system') !== undefined
  const rows = useMemo(
    () => groups.data?.results.filter(({ isSystem }) => hasSystem || !isSystem) ?? [],
    [groups.data, hasSystem],
  )
  return (
    <Page title={t('Groups')}>
      <Await of={groups}>
        {() => (
          <Card>
            <List
              label={t('Groups')}
              rows={rows}
              columns={groupColumns()}
              sortedBy={LAG_COLUMN}
              keyOf={({ group }) => group}
              textOf={({ group, topics }) =>
                `${group} ${topics.map(({ topic }) => topic).join(' ')}`
              }
              empty={t('No groups yet. A group appears when its first consumer starts.')}
              tools={
                <Check
                  label={t('Show system groups')}
                  checked={hasSystem}
                  onInput={(is) => setParams({ system: is ? 1 : null })}
                />
              }
            />
          </Card>
        )}
      </Await>
    </Page>
  )
}

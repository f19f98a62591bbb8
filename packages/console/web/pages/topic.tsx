import { useMemo } from 'preact/hooks'
import { call, type Output, type Row } from '../lib/api.ts'
import { formatNumber } from '../lib/format.ts'
import { useCall, useMay } from '../lib/hooks.ts'
import { t } from '../lib/i18n.ts'
import { href } from '../lib/route.ts'
import { Attributes } from '../parts/attributes.tsx'
import { Change, type DialogProps, Loss, Opener } from '../parts/dialog.tsx'
import { Card, Facts, Page } from '../parts/frame.tsx'
import { Await, Notice } from '../parts/notices.tsx'
import { SendButton } from '../parts/send.tsx'
import { List, Table } from '../parts/table.tsx'
import { Figure, GroupLink, Lag, Time } from '../parts/values.tsx'
import { queueName } from './reset.tsx'
import { permissionText, TopicSettingsDialog } from './topic-form.tsx'

type Stats = Output<'topics.stats'>
type Reader = Row<'groups.overview'>['topics'][number] & { readonly group: string }

const READERS_NAMED = 10

function messagesOf({ problems, results }: Stats): number | null {
  return problems.length > 0
    ? null
    : results.reduce((sum, { maxOffset, minOffset }) => sum + maxOffset - minOffset, 0)
}

export function TopicPage({ topic }: { topic: string }) {
  const stats = useCall('topics.stats', { topic }, 3000)
  const groups = useCall('groups.overview', {}, 10_000)
  const mayDelete = useMay({ type: 'Topic', name: topic, action: 'Delete' })
  const readers = useMemo(
    () =>
      groups.data?.results.flatMap(({ group, topics }) =>
        topics.filter((one) => one.topic === topic).map((one) => ({ ...one, group })),
      ),
    [groups.data],
  )
  const send = stats.error?.code === 'ADMIN_NO_PERMISSION' && <SendButton topic={topic} />
  const actions = stats.data && (
    <>
      <SendButton topic={topic} />
      <a class="button" href={href(['messages'], { topic })}>
        {t('Browse messages')}
      </a>
      {mayDelete && (
        <Opener kind="danger" text={t('Delete topic')}>
          {(onClose) => (
            <DeleteTopic topic={topic} stats={stats.data!} readers={readers} onClose={onClose} />
          )}
        </Opener>
      )}
    </>
  )
  return (
    <Page title={topic} parent={[t('Topics'), href(['topics'])]} actions={actions ?? send}>
      <Await of={stats}>
        {(data) => (
          <>
            <Facts
              isTiles
              facts={[
                [t('Messages'), <Figure key="messages" value={messagesOf(data)} />],
                [
                  t('Sent per second'),
                  <Figure key="rate" value={data.problems.length > 0 ? null : data.putTps} />,
                ],
                [t('Queues'), data.results.length],
                [
                  t('Groups'),
                  <Figure key="groups" value={groups.error ? null : readers?.length} />,
                ],
              ]}
            />
            <Card title={t('Groups')}>
              <Await of={groups}>{() => <Readers readers={readers!} />}</Await>
            </Card>
            <Settings topic={topic} />
            <Queues stats={data} />
          </>
        )}
      </Await>
    </Page>
  )
}

function Readers({ readers }: { readers: readonly Reader[] }) {
  return (
    <List
      id="group-"
      label={t('Groups')}
      rows={readers}
      sortedBy={1}
      keyOf={({ group }) => group}
      textOf={({ group }) => group}
      empty={t('No group reads this topic.')}
      columns={[
        {
          title: t('Group'),
          cell: ({ group }) => <GroupLink group={group} />,
          sort: ({ group }) => group,
        },
        {
          title: t('Lag'),
          kind: 'number',
          cell: (row) => <Lag {...row} />,
          sort: ({ lag }) => lag,
        },
      ]}
    />
  )
}

function Settings({ topic }: { topic: string }) {
  const settings = useCall('topics.describe', { topic })
  const mayChange = useMay({ type: 'Topic', name: topic, action: 'Create' })
  const change = (at: Row<'topics.describe'>) => (
    <Opener
      kind="small"
      text={t('Change')}
      label={t('Change {topic} on {broker}', { topic, broker: at.broker.brokerName })}
    >
      {(onClose) => <TopicSettingsDialog at={at} onClose={onClose} />}
    </Opener>
  )
  return (
    <Card title={t('Configuration')}>
      <Await of={settings}>
        {({ results }) => (
          <>
            <Table
              label={t('Configuration')}
              rows={results}
              keyOf={({ broker }) => broker.address}
              empty=""
              columns={[
                {
                  title: t('Broker'),
                  cell: ({ broker }) => <span class="nowrap">{broker.brokerName}</span>,
                },
                {
                  title: t('Read queues'),
                  kind: 'number',
                  cell: ({ value }) => value.readQueueNums,
                },
                {
                  title: t('Write queues'),
                  kind: 'number',
                  cell: ({ value }) => value.writeQueueNums,
                },
                {
                  title: t('Permission'),
                  cell: ({ value }) => <span class="nowrap">{permissionText(value.perm)}</span>,
                },
                {
                  title: t('Retention'),
                  kind: 'number',
                  cell: ({ retentionHours: n }) => (
                    <span class="nowrap">{n === null ? '–' : t('{n} h', { n })}</span>
                  ),
                },
                mayChange && { title: t('Actions'), kind: 'control', cell: change },
              ]}
            />
            <RetentionNotice brokers={results} />
            <Attributes type="Topic" name={topic} brokers={results} />
          </>
        )}
      </Await>
    </Card>
  )
}

function RetentionNotice({ brokers }: { brokers: readonly Row<'topics.describe'>[] }) {
  const names = brokers.filter((one) => one.exceedsRetention).map(({ broker }) => broker.brokerName)
  if (names.length === 0) return null
  return (
    <Notice tone="warning" title={t('Retention is shorter than message.ttl or reserve.time')}>
      <p>
        {t('Messages on {brokers} can be deleted earlier than these attributes specify.', {
          brokers: names.join(', '),
        })}
      </p>
    </Notice>
  )
}

function Queues({ stats }: { stats: Stats }) {
  const sizeOf = ({ maxOffset, minOffset }: Row<'topics.stats'>): number => maxOffset - minOffset
  return (
    <Card title={t('Queues')}>
      <List
        id="queue-"
        label={t('Queues')}
        rows={stats.results}
        keyOf={queueName}
        textOf={queueName}
        empty=""
        columns={[
          {
            title: t('Queue'),
            cell: (row) => (
              <a
                class="nowrap"
                href={href(['messages'], {
                  topic: row.topic,
                  broker: row.brokerName,
                  queue: row.queueId,
                })}
              >
                {queueName(row)}
              </a>
            ),
            sort: queueName,
          },
          {
            title: t('Messages'),
            kind: 'number',
            cell: (row) => formatNumber(sizeOf(row)),
            sort: sizeOf,
          },
          {
            title: t('First offset'),
            kind: 'number',
            cell: ({ minOffset }) => formatNumber(minOffset),
          },
          { title: t('End'), kind: 'number', cell: ({ maxOffset }) => formatNumber(maxOffset) },
          {
            title: t('Last message'),
            kind: 'number',
            cell: ({ lastUpdateMs }) => (lastUpdateMs > 0 ? <Time ms={lastUpdateMs} /> : '–'),
          },
        ]}
      />
    </Card>
  )
}

function DeleteTopic({
  onClose,
  readers,
  stats,
  topic,
}: DialogProps & { topic: string; stats: Stats; readers: readonly Reader[] | undefined }) {
  const n = messagesOf(stats)
  const { count = 0, isComplete } = useCall('topics.waiting', { topic }, 10_000).data ?? {}
  const behind = readers?.filter(({ lag }) => lag).sort((a, b) => b.lag! - a.lag!) ?? []
  return (
    <Change
      title={t('Delete the topic {topic}', { topic })}
      verb={t('Delete topic')}
      done={t('Topic {topic} was deleted.', { topic })}
      isDestructive
      confirm={topic}
      next={href(['topics'])}
      run={() => call('topics.delete', { topic })}
      onClose={onClose}
    >
      <Loss
        lines={[
          n === null ? t('All its messages.') : t('{n} stored {n|message|messages}.', { n }),
          ...behind
            .slice(0, READERS_NAMED)
            .map(({ group, lag }) =>
              t('{group} has not finished {n} of them.', { group, n: lag! }),
            ),
          behind.length > READERS_NAMED && t('and {n} more', { n: behind.length - READERS_NAMED }),
          count > 0 && t('{n} waiting {n|message|messages}.', { n: count }),
          !isComplete && t('Any waiting messages that could not be counted.'),
          t('Messages that arrive until then, and the offsets of all groups.'),
        ]}
      />
    </Change>
  )
}

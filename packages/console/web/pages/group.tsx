import { useState } from 'preact/hooks'
import { call, type Output } from '../lib/api.ts'
import { formatSpan, formatVersion } from '../lib/format.ts'
import { useCall, useMay } from '../lib/hooks.ts'
import { t } from '../lib/i18n.ts'
import { href } from '../lib/route.ts'
import { state } from '../lib/state.ts'
import { Attributes } from '../parts/attributes.tsx'
import { Chart, Spark } from '../parts/chart.tsx'
import { Change, type DialogProps, Loss, Opener } from '../parts/dialog.tsx'
import { Button, Card, Facts, Page } from '../parts/frame.tsx'
import { History, type Series } from '../parts/history.tsx'
import { Await, Notice, Sentence } from '../parts/notices.tsx'
import { List, PAGE_ROWS } from '../parts/table.tsx'
import { Clip, Figure, Lag, TopicLink, Unknown } from '../parts/values.tsx'
import { ResetButton } from './reset.tsx'
import { BlockingMessage } from './skip.tsx'
import { Why } from './why.tsx'

type GroupLag = Output<'groups.lag'>
type Queue = GroupLag['queues'][number]

export function GroupPage({ group }: { group: string }) {
  const lag = useCall('groups.lag', { group }, 3000)
  const history = useCall('history.group', lag.data ? { group } : null, 10_000).data
  const deadLetters = useCall('deadLetters.count', lag.data ? { groups: [group] } : null, 10_000)
    .data?.[0]?.open
  const mayDelete = useMay({ type: 'Group', name: group, action: 'Delete' })
  const [round, setRound] = useState(0)
  const topics = [...new Set(lag.data?.queues.map(({ topic }) => topic))].filter(
    (one) => !one.startsWith('%RETRY%'),
  )
  const lagChart = (it: Series) => <Chart {...it} series={[[t('All queues'), it.lag]]} />
  const actions = lag.data && (
    <>
      {topics.length > 0 && <ResetButton group={group} topics={topics} />}
      {mayDelete && (
        <Opener kind="danger" text={t('Delete group')}>
          {(onClose) => <DeleteGroup lag={lag.data!} deadLetters={deadLetters} onClose={onClose} />}
        </Opener>
      )}
    </>
  )
  return (
    <Page title={group} parent={[t('Groups'), href(['groups'])]} actions={actions}>
      <Await of={lag}>
        {(data) => (
          <>
            <Totals lag={data} deadLetters={deadLetters} />
            <Card
              title={t('Why is this group behind?')}
              actions={
                <Button kind="small" onClick={() => setRound(round + 1)}>
                  {t('Check again')}
                </Button>
              }
            >
              <Why key={round + state.changes} group={group} />
            </Card>
            {history && (
              <Card title={t('Lag')}>
                <History of={{ group }} live={history} draw={lagChart} />
              </Card>
            )}
            <Queues group={group} queues={data.queues} history={history} />
            <Members group={group} />
            <Settings group={group} />
          </>
        )}
      </Await>
    </Page>
  )
}

function Totals({ deadLetters, lag }: { lag: GroupLag; deadLetters: number | null | undefined }) {
  const { consumeTps, group, totalInflight, totalLag, totalRetries, unknown } = lag
  const part = (value: number) => <Lag lag={value} isLagExact={unknown.length === 0} />
  return (
    <>
      <Facts
        isTiles
        facts={[
          [t('Lag'), part(totalLag)],
          [t('In flight'), part(totalInflight)],
          [t('Retries'), part(totalRetries)],
          [t('Delivered per second'), <Figure key="rate" value={consumeTps} />],
          [
            t('Dead letters'),
            <a key="dead" href={href(['dead-letters', group])}>
              <Figure value={deadLetters} />
            </a>,
          ],
        ]}
      />
      {unknown.length > 0 && (
        <Notice tone="info" title={t('The exact lag is unknown')}>
          {unknown.map((reason) => (
            <Sentence key={reason} text={reason} />
          ))}
        </Notice>
      )}
    </>
  )
}

function queueLink({ blockingOffset, brokerName, consumerOffset, queueId, topic }: Queue) {
  const at = { topic, broker: brokerName, queue: queueId, offset: blockingOffset ?? consumerOffset }
  return <a class="nowrap" href={href(['messages'], at)}>{`${brokerName} · ${queueId}`}</a>
}

function Queues({
  group,
  history,
  queues,
}: {
  group: string
  queues: readonly Queue[]
  history: Output<'history.group'> | undefined
}) {
  const owners = useCall('groups.owners', { group }, 10_000).data?.byQueue
  const isOffline = owners !== undefined && Object.keys(owners).length === 0
  const keyOf = ({ brokerName, queueId, topic }: Queue): string =>
    `${topic} ${brokerName} ${queueId}`
  const lagOf = ({ lag, unknown }: Queue): number | null => (unknown === 'no-offset' ? null : lag)
  return (
    <Card title={t('Queues')}>
      <List
        id="queue-"
        label={t('Queues')}
        rows={queues}
        sortedBy={queues.length > PAGE_ROWS ? 2 : undefined}
        keyOf={keyOf}
        textOf={(row) => `${keyOf(row)} ${owners?.[keyOf(row)] ?? ''}`}
        empty={t('The group has no offsets yet.')}
        columns={[
          { title: t('Topic'), cell: ({ topic }) => <TopicLink topic={topic} />, sort: keyOf },
          { title: t('Queue'), cell: queueLink },
          {
            title: t('Lag'),
            kind: 'number',
            cell: (row) => <Lag lag={lagOf(row)} isLagExact={!row.unknown} />,
            sort: lagOf,
          },
          history !== undefined && {
            title: t('History'),
            cell: (row) => <Spark values={history.queues[keyOf(row)]} />,
          },
          {
            title: t('In flight'),
            kind: 'number',
            cell: (row) => <Lag lag={row.inflight} isLagExact={!row.unknown} />,
            sort: ({ inflight }) => inflight,
          },
          {
            title: t('Oldest'),
            kind: 'number',
            cell: (row) =>
              row.lag === 0 && !row.unknown ? (
                '–'
              ) : (
                <Figure value={row.oldestAgeMs ?? null} format={formatSpan} />
              ),
          },
          {
            title: t('Offset'),
            kind: 'number',
            cell: (row) =>
              row.unknown === 'no-offset' ? <Unknown /> : <Figure value={row.consumerOffset} />,
          },
          {
            title: t('End'),
            kind: 'number',
            cell: ({ brokerOffset }) => <Figure value={brokerOffset} />,
          },
          {
            title: t('Owner'),
            cell: (row) => <Clip text={owners?.[keyOf(row)] ?? '–'} />,
          },
          isOffline && {
            title: t('Actions'),
            cell: ({ blockingOffset: offset = Infinity, ...row }) =>
              offset < row.brokerOffset && <BlockingMessage {...row} {...{ group, offset }} />,
          },
        ]}
      />
    </Card>
  )
}

function Members({ group }: { group: string }) {
  const members = useCall('clients.consumers', { groups: [group] }, 5000)
  return (
    <Card title={t('Members')}>
      <Await of={{ ...members, data: members.data?.[0] }}>
        {({ clients, subscriptions }) => (
          <>
            <List
              id="member-"
              label={t('Members')}
              rows={clients}
              keyOf={({ clientId }) => clientId}
              textOf={({ clientAddr, clientId }) => `${clientId} ${clientAddr}`}
              empty={t('No consumer is online')}
              columns={[
                { title: t('Client'), cell: ({ clientId }) => clientId },
                { title: t('Address'), cell: ({ clientAddr }) => clientAddr },
                {
                  title: t('Version'),
                  cell: ({ language, version }) => `${language} ${formatVersion(version)}`,
                },
              ]}
            />
            <Facts
              facts={subscriptions
                .filter(({ topic }) => !topic.startsWith('%RETRY%'))
                .map(({ subString, topic }) => [
                  t('Filter for {topic}', { topic }),
                  <code key={topic}>{subString}</code>,
                ])}
            />
          </>
        )}
      </Await>
    </Card>
  )
}

function Settings({ group }: { group: string }) {
  const settings = useCall('groups.describe', { group })
  const brokers = settings.data?.results ?? []
  const names = ['consumeEnable', 'consumeMessageOrderly', 'retryMaxTimes'] as const
  const facts = names.map((name): [string, string] => {
    const values = brokers.map(({ value }) => String(value[name]))
    const byBroker = brokers.map(({ broker }, at) => `${broker.brokerName}: ${values[at]}`)
    return [name, new Set(values).size === 1 ? values[0]! : byBroker.join(', ')]
  })
  return (
    <Card title={t('Settings')}>
      <Await of={settings}>{() => <Facts facts={facts} />}</Await>
      <Attributes type="Group" name={group} brokers={brokers} />
    </Card>
  )
}

function DeleteGroup({
  deadLetters,
  lag,
  onClose,
}: DialogProps & { lag: GroupLag; deadLetters: number | null | undefined }) {
  const { group, totalLag, totalRetries, unknown } = lag
  return (
    <Change
      title={t('Delete the group {group}', { group })}
      verb={t('Delete group')}
      done={t('Group {group} was deleted.', { group })}
      isDestructive
      confirm={group}
      next={href(['groups'])}
      run={() => call('groups.delete', { group })}
      onClose={onClose}
    >
      <Loss
        lines={[
          unknown.length === 0
            ? t('Its offsets, with a lag of {n}.', { n: totalLag })
            : t('Its offsets. The exact lag is unknown.'),
          totalRetries > 0 &&
            t('{n} {n|message|messages} waiting for a retry.', { n: totalRetries }),
          deadLetters !== 0 &&
            (deadLetters
              ? t('{n} open {n|dead letter|dead letters}.', { n: deadLetters })
              : t('All its dead letters.')),
        ]}
      />
      <p class="muted">{t('A running consumer may recreate the group.')}</p>
    </Change>
  )
}

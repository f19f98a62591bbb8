import { brokerTitle } from '../lib/format.ts'
import { useCall } from '../lib/hooks.ts'
import { t } from '../lib/i18n.ts'
import { param, setParams } from '../lib/route.ts'
import { Badge, Card, Check, Page } from '../parts/frame.tsx'
import { Await, ServerText } from '../parts/notices.tsx'
import { List } from '../parts/table.tsx'
import { Time } from '../parts/values.tsx'
import { ClusterTabs } from './cluster.tsx'

export function EventsPage() {
  const hasLogLines = Boolean(param('log'))
  return (
    <Page title={t('Cluster')}>
      <ClusterTabs />
      <Card>
        <Await of={useCall('history.events', {}, 10_000)}>
          {({ results }) => (
            <List
              label={t('Events')}
              rows={results.map((event, place) => ({ ...event, place })).reverse()}
              keyOf={({ place }) => String(place)}
              textOf={({ event, message, server, summary = '' }) =>
                `${server} ${brokerTitle(server)} ${event} ${summary} ${message}`
              }
              empty={t('No events have been recorded.')}
              tools={
                <Check
                  label={t('Show log lines')}
                  checked={hasLogLines}
                  onInput={(is) => setParams({ log: is ? 1 : null })}
                />
              }
              columns={[
                { title: t('Time'), cell: ({ timeMs }) => <Time ms={timeMs} /> },
                {
                  title: t('Event'),
                  cell: ({ message, summary = message }) => (
                    <ServerText text={hasLogLines ? message : summary} />
                  ),
                },
                {
                  title: t('Reported by'),
                  cell: ({ server }) => <span class="nowrap">{brokerTitle(server)}</span>,
                },
                { title: t('Type'), cell: ({ event }) => <Badge>{event}</Badge> },
              ]}
            />
          )}
        </Await>
      </Card>
    </Page>
  )
}

import { useMemo, useState } from 'preact/hooks'
import type { Row } from '../lib/api.ts'
import { formatVersion } from '../lib/format.ts'
import { useCall } from '../lib/hooks.ts'
import { t } from '../lib/i18n.ts'
import { Card, Page } from '../parts/frame.tsx'
import { Await, Failure, Problems } from '../parts/notices.tsx'
import { List } from '../parts/table.tsx'
import { Figure, GroupLink, Time } from '../parts/values.tsx'
import { ClusterTabs } from './cluster.tsx'

const CLIENTS_SHOWN = 5
/** Every client has this producer, for the retries of its consumers. */
const INNER_PRODUCER = 'CLIENT_INNER_PRODUCER'

export function ConnectionsPage() {
  const producers = useCall('clients.producers', {}, 10_000)
  const keyOf = ({ clientId, producerGroup }: Row<'clients.producers'>): string =>
    `${producerGroup} ${clientId}`
  return (
    <Page title={t('Cluster')}>
      <ClusterTabs />
      <Card title={t('Producers')}>
        <Await of={producers}>
          {({ results }) => (
            <List
              id="producer-"
              label={t('Producers')}
              rows={results.filter(({ producerGroup }) => producerGroup !== INNER_PRODUCER)}
              keyOf={keyOf}
              textOf={(row) => `${keyOf(row)} ${row.clientAddr}`}
              empty={t('No producer is connected.')}
              columns={[
                { title: t('Producer group'), cell: ({ producerGroup }) => producerGroup },
                { title: t('Client'), cell: ({ clientId }) => clientId },
                { title: t('Address'), cell: ({ clientAddr }) => clientAddr },
                {
                  title: t('Version'),
                  cell: ({ language, version }) => `${language} ${formatVersion(version)}`,
                },
                {
                  title: t('Last heartbeat'),
                  cell: ({ lastUpdateMs }) => <Time ms={lastUpdateMs} />,
                },
              ]}
            />
          )}
        </Await>
      </Card>
      <Consumers />
    </Page>
  )
}

/** A broker tells the consumers of one group at a time, so only the groups that are shown are asked for. */
function Consumers() {
  const groups = useCall('groups.overview', {}, 10_000)
  const names = useMemo(
    () =>
      groups.data?.results.flatMap(({ group, isSystem, members }) =>
        members === 0 || isSystem ? [] : [group],
      ) ?? [],
    [groups.data],
  )
  const [shown, setShown] = useState<readonly string[]>([])
  const consumers = useCall(
    'clients.consumers',
    shown.length > 0 ? { groups: shown } : null,
    10_000,
  )
  const clientsOf = (group: string) => {
    const clients = consumers.data?.find((one) => one.group === group)?.clients
    if (clients === undefined) return <Figure value={consumers.error ? null : undefined} />
    if (clients.length === 0) return <span class="muted">{t('offline')}</span>
    return (
      <>
        {clients.slice(0, CLIENTS_SHOWN).map(({ clientAddr, clientId, language, version }) => (
          <div key={clientId}>
            <bdi>{clientId}</bdi>{' '}
            <span class="muted">
              {clientAddr} · {language} {formatVersion(version)}
            </span>
          </div>
        ))}
        {clients.length > CLIENTS_SHOWN && (
          <div class="muted">{t('and {n} more', { n: clients.length - CLIENTS_SHOWN })}</div>
        )}
      </>
    )
  }
  return (
    <Card title={t('Consumers')}>
      <Failure error={consumers.error} />
      <Problems problems={consumers.data?.flatMap(({ problems }) => problems)} />
      <Await of={groups}>
        {() => (
          <List
            id="consumer-"
            label={t('Consumers')}
            rows={names}
            keyOf={String}
            textOf={String}
            onPage={setShown}
            empty={t('No consumer is online')}
            columns={[
              { title: t('Group'), cell: (group) => <GroupLink group={group} /> },
              { title: t('Members'), cell: clientsOf },
            ]}
          />
        )}
      </Await>
    </Card>
  )
}

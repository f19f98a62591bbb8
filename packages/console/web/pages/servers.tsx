import type { Output } from '../lib/api.ts'
import { brokerTitle } from '../lib/format.ts'
import { useCall } from '../lib/hooks.ts'
import { t } from '../lib/i18n.ts'
import { Badge, Card } from '../parts/frame.tsx'
import { Await, Sentence } from '../parts/notices.tsx'
import { Table } from '../parts/table.tsx'
import { Figure } from '../parts/values.tsx'

/** The NameServers and proxies on the Cluster page. */
export function Servers() {
  return (
    <Await of={useCall('cluster.servers', {}, 3000)}>
      {(servers) => (
        <div class="halves">
          <NameServers {...servers} />
          <Proxies {...servers} />
        </div>
      )}
    </Await>
  )
}

function NameServers({ nameservers }: Output<'cluster.servers'>) {
  return (
    <Card title={t('NameServers')}>
      <Table
        label={t('NameServers')}
        rows={nameservers}
        keyOf={({ address }) => address}
        empty=""
        columns={[
          { title: t('Address'), cell: ({ address }) => address },
          {
            title: t('State'),
            cell: ({ problem }) => (
              <Badge tone={problem ? 'bad' : 'good'}>
                {t(problem ? 'Unreachable' : 'Running')}
              </Badge>
            ),
          },
          {
            title: t('Brokers'),
            kind: 'number',
            cell: ({ brokers }) => <Figure value={brokers} />,
          },
        ]}
      />
      {nameservers.map(({ address, problem }) => (
        <Sentence key={address} text={problem} />
      ))}
    </Card>
  )
}

function Proxies({ nameservers, proxies }: Output<'cluster.servers'>) {
  return (
    <Card title={t('Proxies')}>
      <Table
        label={t('Proxies')}
        rows={proxies}
        keyOf={(proxy) => JSON.stringify(proxy)}
        empty={t('No proxy is registered.')}
        columns={[
          {
            title: t('Proxy'),
            cell: ({ isStandalone, name }) =>
              t(isStandalone ? 'Standalone on {name}' : 'In {name}', { name: brokerTitle(name) }),
          },
          { title: 'gRPC', cell: ({ grpcAddress }) => grpcAddress ?? '–' },
          { title: 'Remoting', cell: ({ remotingAddress }) => remotingAddress ?? '–' },
        ]}
      />
      {!nameservers.some(({ listsProxies }) => listsProxies) && (
        <p class="muted">
          {t('Listing standalone proxies requires Apogee 0.8 or later on a NameServer.')}
        </p>
      )}
    </Card>
  )
}

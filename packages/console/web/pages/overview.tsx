import type { Output, Row } from '../lib/api.ts'
import { brokerTitle } from '../lib/format.ts'
import { type Loaded, useCall } from '../lib/hooks.ts'
import { type Text, t } from '../lib/i18n.ts'
import { phoneScreen } from '../lib/layout.ts'
import { href } from '../lib/route.ts'
import { asSentence, checkSentence } from '../lib/sentence.ts'
import { type Disaster, disasterOf, isLost } from '../lib/sites.ts'
import { state } from '../lib/state.ts'
import { Chart } from '../parts/chart.tsx'
import { Card, Facts, Page, type Tone } from '../parts/frame.tsx'
import { History, type Series } from '../parts/history.tsx'
import { Await, CollapsibleNotice, Notice, Sentence } from '../parts/notices.tsx'
import { SendButton } from '../parts/send.tsx'
import { DisasterNotice, StandbySiteNotice } from '../parts/site-notices.tsx'
import { Table } from '../parts/table.tsx'
import { Figure } from '../parts/values.tsx'
import { groupColumns } from './groups.tsx'

const CHECK_TITLES: Readonly<Record<string, Text>> = {
  nameserver: 'NameServer',
  'nameservers-agree': 'NameServer',
  cluster: 'Cluster',
  master: 'Master',
  'broker-address': 'Address',
  'external-address': 'Address',
  'internal-address': 'Address',
  'stable-address': 'Address',
  'proxy-address': 'Address',
  'fast-port': 'Address',
  clock: 'Clock',
  disk: 'Disk',
  'disk-load': 'Disk load',
  'link-load': 'Link load',
  'cpu-load': 'CPU load',
  damage: 'Damaged data',
  scrub: 'Scrub',
  retention: 'Retention',
  'write-permission': 'Permission',
  'client-ids': 'Client IDs',
  'topic-queues': 'Queues',
  settings: 'Settings',
  versions: 'Version',
  replication: 'Replication',
  standby: 'Standby site',
  tls: 'Encryption',
}
const GROUPS_SHOWN = 5
const ALERTS_SHOWN = 20
const SUBJECTS_SHOWN = 3
/** More disks than colours could not be told apart, so the chart has the fullest. */
const DISKS_SHOWN = 8

export function OverviewPage() {
  const history = useCall('history.cluster', {}, 5000)
  const topics = useCall('topics.list', {}, 30_000)
  const groups = useCall('groups.overview', {}, 10_000)
  const replicas = useCall('cluster.replicas', {}, 5000).data?.results ?? []
  const disaster = disasterOf(replicas)
  // The checks must not contradict the notice, so they run again when a disaster begins or ends.
  const checks = useCall('doctor.examine', {}, 30_000, String(disaster !== null))
  const topicCount = topics.data?.results.filter(({ kind }) => kind === 'normal').length
  const ofUsers = groups.data?.results.filter(({ isSystem }) => !isSystem)
  const behind = ofUsers?.filter(({ lag }) => lag).sort((a, b) => b.lag! - a.lag!) ?? []
  const or = (value: number | null | undefined, { error }: Loaded<unknown>) => (
    <Figure value={error ? null : value} />
  )
  return (
    <Page title={t('Overview')}>
      <DisasterNotice disaster={disaster} replicas={replicas} />
      {disaster === null && <StandbySiteNotice replicas={replicas} />}
      <Alerts
        checks={withoutDisaster(checks, disaster)}
        groups={groups}
        isInDisaster={disaster !== null}
      />
      {topicCount === 0 && <FirstMessage />}
      <Facts
        isTiles
        facts={[
          [t('Sent per second'), or(history.data?.sent.at(-1), history)],
          [t('Delivered per second'), or(history.data?.delivered.at(-1), history)],
          [t('Lag'), or(history.data?.lag.at(-1), history)],
          [t('Topics'), or(topicCount, topics)],
          [t('Groups'), or(ofUsers?.length, groups)],
        ]}
      />
      <Await of={history}>
        {(data) => <History of={{}} live={data} draw={(series) => charts(series, data)} />}
      </Await>
      {behind.length > 0 && (
        <Card
          title={t('Groups with the most lag')}
          actions={<a href={href(['groups'])}>{t('All groups')}</a>}
        >
          <Table
            label={t('Groups')}
            rows={behind.slice(0, GROUPS_SHOWN)}
            columns={groupColumns()}
            keyOf={({ group }) => group}
            empty=""
          />
        </Card>
      )}
    </Page>
  )
}

/** Omits the findings that the disaster notice already shows: standbys that have lost their primary. */
function withoutDisaster(checks: Loaded<Output<'doctor.examine'>>, disaster: Disaster | null) {
  const data = checks.data?.filter(
    ({ id, status, target }) =>
      id !== 'standby' || status !== 'problem' || !isLost(disaster, target.split('/')[0]),
  )
  return { ...checks, data }
}

function checkTitle(id: string): Text {
  return CHECK_TITLES[id] ?? 'Access control'
}

/** On a phone, all notices collapse into one, so that the figures stay on the first screen. */
function Alerts(props: {
  checks: Loaded<Output<'doctor.examine'>>
  groups: Loaded<Output<'groups.overview'>>
  isInDisaster: boolean
}) {
  const { checks, groups, isInDisaster } = props
  const ofUsers = groups.data?.results.filter(({ isSystem }) => !isSystem) ?? []
  const isStuck = ofUsers.some(({ stuckQueues }) => stuckQueues)
  const hasDeadLetters = ofUsers.some(({ newDeadLetters }) => newDeadLetters)
  const areGroupsWell =
    !groups.error && groups.data?.problems.length === 0 && !isStuck && !hasDeadLetters
  const notices = (
    <>
      <Await of={checks}>
        {(all) => <Checks checks={all} isRestWell={areGroupsWell && !isInDisaster} />}
      </Await>
      <Await of={groups}>{() => <GroupAlerts groups={ofUsers} />}</Await>
    </>
  )
  const titlesOf = (isMeant: (check: Row<'doctor.examine'>) => unknown): Text[] =>
    checks.data?.filter(isMeant).map(({ id }) => checkTitle(id)) ?? []
  const problems = titlesOf(({ status }) => status === 'problem')
  const warnings = titlesOf(({ status }) => status === 'warning')
  for (const { error } of [checks, groups]) if (error) problems.unshift('The request failed')
  if (isStuck) problems.push('Groups with stuck queues')
  if (hasDeadLetters) warnings.push('Dead letters')
  const titles = [...problems, ...warnings, ...titlesOf(({ isInfo }) => isInfo)]
  if (!phoneScreen.matches || titles.length === 0) return notices
  const subjects = [...new Set(titles)].map((title) => t(title))
  if (subjects.length > SUBJECTS_SHOWN) subjects.splice(SUBJECTS_SHOWN, Infinity, '…')
  return (
    <CollapsibleNotice
      tone={problems.length > 0 ? 'bad' : warnings.length > 0 ? 'warning' : 'info'}
      title={t('{n} {n|notice|notices}: {subjects}', {
        n: titles.length,
        subjects: subjects.join(', '),
      })}
    >
      <div class="stack">{notices}</div>
    </CollapsibleNotice>
  )
}

function GroupAlerts({ groups }: { groups: readonly Row<'groups.overview'>[] }) {
  const alert = (count: 'stuckQueues' | 'newDeadLetters', title: Text, page: string) => {
    const found = groups.filter((row) => row[count]).sort((a, b) => b[count]! - a[count]!)
    if (found.length === 0) return null
    return (
      <Notice tone={count === 'stuckQueues' ? 'bad' : 'warning'} title={t(title)}>
        <p class="words">
          {found.slice(0, ALERTS_SHOWN).map((row) => (
            <a key={row.group} href={href([page, row.group])}>{`${row.group} (${row[count]})`}</a>
          ))}
          {found.length > ALERTS_SHOWN && t('and {n} more', { n: found.length - ALERTS_SHOWN })}
        </p>
      </Notice>
    )
  }
  return (
    <>
      {alert('stuckQueues', 'Groups with stuck queues', 'groups')}
      {alert('newDeadLetters', 'Open dead letters from the last 24 hours', 'dead-letters')}
      {groups.some(({ stuckQueues }) => stuckQueues === null) && (
        <p class="muted">{t('Not all brokers reported their stuck groups and dead letters.')}</p>
      )}
    </>
  )
}

function Checks(props: { checks: readonly Row<'doctor.examine'>[]; isRestWell: boolean }) {
  const { checks, isRestWell } = props
  const having = (wanted: string) => checks.filter(({ status }) => status === wanted)
  const infos = checks.filter(({ isInfo }) => isInfo)
  const notices = (shown: typeof checks, tone: Tone) =>
    shown.map(({ hint, id, message, name, target }) => (
      <Notice
        key={`${id} ${target} ${message}`}
        tone={tone}
        title={`${t(checkTitle(id))}: ${brokerTitle(name ?? target)}`}
      >
        <Sentence text={checkSentence(name ?? target, message)} />
        <Sentence text={hint && asSentence(hint)} />
      </Notice>
    ))
  const skipped = having('skipped').length
  return (
    <section class="stack" aria-label={t('Problems')}>
      {notices(having('problem'), 'bad')}
      {notices(having('warning'), 'warning')}
      {isRestWell && having('problem').length + having('warning').length === 0 && (
        <Notice
          tone="good"
          title={t('No problems: {n} {n|check|checks} passed.', {
            n: having('ok').length,
          })}
        />
      )}
      {notices(infos, 'info')}
      {skipped > 0 && (
        <details>
          <summary>{t('{n} {n|check|checks} could not be run', { n: skipped })}</summary>
          <div class="stack">{notices(having('skipped'), 'plain')}</div>
        </details>
      )}
    </section>
  )
}

function FirstMessage() {
  const nameservers = state.session!.cluster!.nameservers.join(';')
  return (
    <Card title={t('Send your first message')} actions={<SendButton />}>
      <p>
        {t(
          'The cluster has no topics yet. Point any RocketMQ client at the NameServer {address}, or try the CLI:',
          { address: nameservers },
        )}
      </p>
      <pre>{`apogee send orders "hello" -n '${nameservers}'\napogee consume orders --group billing -n '${nameservers}'`}</pre>
    </Card>
  )
}

function charts({ delivered, lag, sent, timesMs }: Series, live: Output<'history.cluster'>) {
  const disks = Object.entries(live.disks).map(([name, used]) => [brokerTitle(name), used] as const)
  const fullest = disks.sort(([, a], [, b]) => (b.at(-1) ?? 0) - (a.at(-1) ?? 0))
  const shown = fullest.slice(0, DISKS_SHOWN).sort(([a], [b]) => a.localeCompare(b))
  return (
    <div class="charts">
      <Card title={t('Messages per second')}>
        <Chart
          timesMs={timesMs}
          series={[
            [t('Sent'), sent],
            [t('Delivered'), delivered],
          ]}
        />
      </Card>
      <Card title={t('Lag')}>
        <Chart timesMs={timesMs} series={[[t('All groups'), lag]]} />
      </Card>
      <Card
        title={
          fullest.length > DISKS_SHOWN ? t('The {n} fullest disks', { n: DISKS_SHOWN }) : t('Disks')
        }
      >
        <Chart timesMs={live.timesMs} series={shown} isRatio />
      </Card>
    </div>
  )
}

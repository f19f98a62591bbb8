import { useEffect, useRef, useState } from 'preact/hooks'
import { call, type Row } from '../lib/api.ts'
import { brokerTitle, formatBytes, formatSpan } from '../lib/format.ts'
import { useCall, useMay } from '../lib/hooks.ts'
import { type Text, t } from '../lib/i18n.ts'
import { currentRoute, href } from '../lib/route.ts'
import { disasterOf, isLost } from '../lib/sites.ts'
import { CutNotice } from '../parts/cuts.tsx'
import { Change, Opener } from '../parts/dialog.tsx'
import { Badge, Card, Facts, Page, Tabs } from '../parts/frame.tsx'
import { DamageNotices, scrubFacts } from '../parts/integrity.tsx'
import { LoadNotices, loadFacts } from '../parts/load.tsx'
import { Await, Sentence } from '../parts/notices.tsx'
import { DisasterNotice, StandbyNotice, StandbyOfNotice } from '../parts/site-notices.tsx'
import {
  PrimarySite,
  Readiness,
  StandbyLink,
  StandbySite,
  standbyFacts,
} from '../parts/standby.tsx'
import { Disk, Figure, Time } from '../parts/values.tsx'
import { Servers } from './servers.tsx'

type Replica = Row<'cluster.replicas'>

const ROLES: Readonly<Record<NonNullable<Replica['raftRole']>, Text>> = {
  leader: 'Leader',
  follower: 'Follower',
  candidate: 'Candidate',
  learner: 'Learner',
  witness: 'Witness',
}
const FAILOVERS_MAX = 10

export function ClusterTabs() {
  const [section] = currentRoute().path
  return (
    <Tabs
      label="Views"
      tabs={[
        [t('Brokers'), href(['cluster']), section === 'cluster'],
        [t('Connections'), href(['connections']), section === 'connections'],
        [t('Events'), href(['events']), section === 'events'],
      ]}
    />
  )
}

export function ClusterPage() {
  const replicas = useCall('cluster.replicas', {}, 1000)
  return (
    <Page title={t('Cluster')}>
      <ClusterTabs />
      <Await of={replicas}>
        {({ results }) => {
          const sets = [
            ...Map.groupBy(
              results,
              ({ brokerName, clusterName }) => `${clusterName} / ${brokerName}`,
            ),
          ]
          if (sets.length === 0) return <p class="empty">{t('No broker is registered.')}</p>
          const disaster = disasterOf(results)
          return (
            <>
              <DisasterNotice disaster={disaster} replicas={results} />
              <StandbyOfNotice replicas={results} />
              {sets.map(([name, members]) => (
                <ReplicaSet
                  key={name}
                  name={name}
                  members={members}
                  isInDisaster={isLost(disaster, members[0]!.brokerName)}
                />
              ))}
            </>
          )
        }}
      </Await>
      {replicas.data && <Servers />}
    </Page>
  )
}

/** Returns the member that takes messages. A leader that is cut off still says that it leads, in an older term. */
function headOf(members: readonly Replica[]): Replica | undefined {
  const newest = Math.max(...members.map(({ term }) => term ?? 0))
  const isRaft = members.some(({ memberId }) => memberId !== null)
  return members.find(({ brokerId, raftRole, term }) =>
    isRaft ? raftRole === 'leader' && term === newest : brokerId === 0,
  )
}

function ReplicaSet(props: { name: string; members: readonly Replica[]; isInDisaster: boolean }) {
  const { isInDisaster, members, name } = props
  const head = headOf(members)
  const others = members.filter((one) => one !== head).sort((a, b) => a.name.localeCompare(b.name))
  const isRaft = members.some(({ memberId }) => memberId !== null)
  const mayLead = useMay({ type: 'Cluster', name: members[0]!.clusterName, action: 'Update' })
  const lastHead = useRef(head?.name)
  const [failovers, setFailovers] = useState<readonly { atMs: number; from: string; to: string }[]>(
    [],
  )
  useEffect(() => {
    const [from, to] = [lastHead.current, head?.name]
    lastHead.current = to ?? from
    if (from && to && from !== to)
      setFailovers([{ atMs: Date.now(), from, to }, ...failovers].slice(0, FAILOVERS_MAX))
  }, [head?.name])
  const topology = isRaft ? 'Raft group' : others.length > 0 ? 'Master and slaves' : 'Single master'
  const isStandby = members.every(({ role }) => role === 'STANDBY')
  const hasStandby = members.some(
    ({ site }) => site?.role === 'primary' && site.otherSites.length > 0,
  )
  const shape = (
    <>
      <Readiness members={members} />
      {hasStandby && <Badge>{t('Primary site')}</Badge>}
      <Badge>{t(isStandby ? 'Standby site' : topology)}</Badge>
    </>
  )
  const titled = [head, ...others].flatMap((one) =>
    one ? { ...one, name: brokerTitle(one.name) } : [],
  )
  return (
    <Card title={name} actions={shape}>
      {head && <CutNotice leader={head} />}
      {!isInDisaster && <StandbyNotice members={members} />}
      <div class="picture">
        {head ? (
          <Node replica={head} isHead />
        ) : isStandby ? (
          <PrimarySite members={members} />
        ) : (
          <div class="node bad missing">
            {t(
              isRaft
                ? 'No leader: the group cannot accept messages'
                : 'No master: these brokers cannot accept messages',
            )}
          </div>
        )}
        {(others.length > 0 || hasStandby) && (
          <ul>
            {others.map((one) => (
              <li key={one.name}>
                <Link replica={one} hasHead={head?.isUp ?? false} />
                <Node
                  replica={one}
                  canLead={mayLead && head !== undefined && one.raftRole === 'follower'}
                />
              </li>
            ))}
            {hasStandby && (
              <li>
                <StandbySite members={members} />
              </li>
            )}
          </ul>
        )}
      </div>
      {titled.map((one) => (
        <DamageNotices key={one.name} replica={one} />
      ))}
      {titled.map((one) => (
        <LoadNotices key={one.name} replica={one} />
      ))}
      <div role="log">
        {failovers.map(({ atMs, from, to }) => (
          <p key={atMs}>
            <Time ms={atMs} /> {t('Leadership moved from {from} to {to}.', { from, to })}
          </p>
        ))}
      </div>
    </Card>
  )
}

function Link({
  hasHead,
  replica: { inSync, isUp, lagBytes, raftRole, site },
}: {
  replica: Replica
  hasHead: boolean
}) {
  if (site?.role === 'standby') return <StandbyLink isReplicating={site.source !== null} />
  if (!isUp || !hasHead) return <div class="link broken" />
  if (raftRole === 'witness') return <div class="link" />
  return (
    <div class="link">
      <Badge tone={inSync === false ? 'warning' : lagBytes === null ? 'plain' : 'good'}>
        {lagBytes === null ? t('unknown') : t('{size} behind', { size: formatBytes(lagBytes) })}
        {inSync === false && ` · ${t('not in sync')}`}
      </Badge>
    </div>
  )
}

function roleOf({ brokerId, isUp, raftRole, role }: Replica): Text {
  if (!isUp) return 'Unreachable'
  if (raftRole !== null) return ROLES[raftRole]
  if (role === 'STANDBY') return 'Standby'
  return brokerId === 0 ? 'Master' : 'Slave'
}

function Node({
  canLead,
  isHead,
  replica,
}: {
  replica: Replica
  isHead?: boolean
  canLead?: boolean
}) {
  const { address, diskUsed, isUp, problem, raftRole, sendTps, software, term } = replica
  const { lastContact } = replica
  const name = brokerTitle(replica.name)
  const uptimeMs = replica.startedAtMs && Math.max(0, Date.now() - replica.startedAtMs)
  const isServing = isUp && raftRole !== 'witness'
  const tone = !isUp ? 'bad' : isHead ? 'info' : 'plain'
  return (
    <div class={`node ${tone}`}>
      <div class="node-head">
        <h3>{name}</h3>
        <Badge tone={tone}>{t(roleOf(replica))}</Badge>
      </div>
      <p class="muted">{[address || lastContact?.address, software].filter(Boolean).join(' · ')}</p>
      {raftRole === 'witness' && <p>{t('A witness votes, but stores no messages.')}</p>}
      {isServing && (
        <Facts
          facts={[
            ...(term === null ? [] : [[t('Term'), term] as const]),
            ...(isHead
              ? [[t('Sent per second'), <Figure key="rate" value={sendTps} />] as const]
              : []),
            [t('Disk'), <Disk key="disk" used={diskUsed} />],
            ...standbyFacts(replica),
            ...loadFacts(replica),
            ...scrubFacts(replica),
            [t('Uptime'), <Figure key="uptime" value={uptimeMs} format={formatSpan} />],
          ]}
        />
      )}
      {lastContact && <LastContact contact={lastContact} />}
      <Sentence text={problem} />
      {isServing && (
        <div class="actions">
          <a href={href(['cluster', address])} aria-label={t('Configuration of {name}', { name })}>
            {t('Configuration')}
          </a>
          {canLead && <LeadButton replica={replica} />}
        </div>
      )}
    </div>
  )
}

function LastContact({ contact }: { contact: NonNullable<Replica['lastContact']> }) {
  const ago = (ms: number): string => t('{span} ago', { span: formatSpan(ms) })
  return (
    <Facts
      facts={[
        [t('Last contact'), <Figure key="contact" value={contact.agoMs} format={ago} />],
        [t('Raft address'), contact.raftAddress ?? t('unknown')],
      ]}
    />
  )
}

function LeadButton({ replica: { brokerName, memberId, name } }: { replica: Replica }) {
  const title = t('Make leader: {name}', { name })
  return (
    <Opener kind="small" text={t('Make leader')} label={title}>
      {(onClose) => (
        <Change
          title={title}
          verb={t('Transfer leadership')}
          done={t('{name} is the leader.', { name })}
          run={() => call('raft.lead', { brokerName, id: memberId! })}
          onClose={onClose}
        >
          <p>
            {t(
              'No acknowledged message is lost. Sends pause briefly, and in-flight messages may be redelivered.',
            )}
          </p>
        </Change>
      )}
    </Opener>
  )
}

// The notices that tell the operator what to do about the two sites.

import { brokerTitle, formatSpan, formatTime } from '../lib/format.ts'
import { t } from '../lib/i18n.ts'
import { asSentence } from '../lib/sentence.ts'
import { nameServerOption } from '../lib/server-text.ts'
import {
  type Disaster,
  isLost,
  isReady,
  type Reporter,
  reasonsOf,
  type Site,
} from '../lib/sites.ts'
import { ownNameServers } from '../lib/state.ts'
import { Notice, Sentence } from './notices.tsx'

function Reasons({ members }: { members: readonly Reporter[] }) {
  const reporters = members.filter(({ site }) => site?.role === 'standby').length
  return (
    <ul>
      {reasonsOf(members).map(({ code, message, names }) => (
        <li key={`${code} ${message}`}>
          {names.length < reporters && <b>{names.map(brokerTitle).join(', ')}</b>}
          <Sentence text={`${asSentence(message)} [${code}]`} />
        </li>
      ))}
    </ul>
  )
}

/** The reasons why the standbys of one broker name are not ready, and the other problems of their link. */
export function StandbyNotice({ members }: { members: readonly Reporter[] }) {
  if (reasonsOf(members).length === 0) return null
  const ready = isReady(members)
  const title =
    ready === false
      ? 'The standby of {name} is not ready to take over'
      : '{name} reports a problem between the sites'
  return (
    <Notice tone={ready ? 'warning' : 'bad'} title={t(title, { name: members[0]!.brokerName })}>
      <Reasons members={members} />
    </Notice>
  )
}

export function StandbySiteNotice({ replicas }: { replicas: readonly Reporter[] }) {
  const roles = new Set(replicas.map(({ site }) => site?.role))
  if (!roles.has('standby') || roles.has('primary')) return null
  return (
    <Notice tone="info" title={t('This is the standby site')}>
      <p>{t('It copies the primary site, and serves no producers or consumers.')}</p>
    </Notice>
  )
}

function lossText(name: string, standby: Site | null): string {
  if (standby === null) return t('{name}: no standby can be promoted.', { name })
  const lag = standby.lag === null ? t('unknown') : formatSpan(standby.lag.ms)
  if (standby.lastMessageMs === 0)
    return t('{name}: no message has been replicated. Lag: {lag}.', { name, lag })
  const time = formatTime(standby.lastMessageMs)
  return t('{name}: the last replicated message was stored at {time}. Lag: {lag}.', {
    name,
    time,
    lag,
  })
}

/** One notice for the whole site: the action, the expected loss, and then the details. */
export function DisasterNotice(props: {
  disaster: Disaster | null
  replicas: readonly Reporter[]
}) {
  const { disaster, replicas } = props
  if (disaster === null) return null
  const { lost, replicating } = disaster
  const title =
    replicating.length === 0
      ? t('The primary site is not responding')
      : t('Part of the primary site is not responding')
  return (
    <Notice tone="bad" title={title}>
      {replicating.length > 0 && (
        <p>
          {t('Still replicating: {names}. Try to restart the missing masters first.', {
            names: replicating.join(', '),
          })}
        </p>
      )}
      <p>
        {t('If the primary site is really lost, switch to this site and move the applications:')}
      </p>
      <pre>{`apogee standby switch ${nameServerOption(ownNameServers())} --accept-loss`}</pre>
      <p>
        <b>{t('Expected loss: every message after the last replicated one.')}</b>
      </p>
      <ul>
        {lost.map(([name, standby]) => (
          <li key={name}>{lossText(name, standby)}</li>
        ))}
      </ul>
      <details>
        <summary>{t('If it is running, check the link: addresses and details')}</summary>
        <Reasons members={replicas.filter(({ brokerName }) => isLost(disaster, brokerName))} />
      </details>
    </Notice>
  )
}

export function StandbyOfNotice({ replicas }: { replicas: readonly Reporter[] }) {
  const lacking = replicas.flatMap(({ name, site }) => {
    if (site?.lacksStandbyOf)
      return [{ name: brokerTitle(name), primary: site.otherSites[0] ?? 'NAMESERVERS' }]
    const remote = site?.standbys.filter(({ lacksStandbyOf }) => lacksStandbyOf) ?? []
    return remote.map(({ address }) => ({ name: address, primary: ownNameServers().join(';') }))
  })
  return [...Map.groupBy(lacking, ({ primary }) => primary)].map(([primary, brokers]) => (
    <Notice key={primary} tone="warning" title={t('To do: set standbyOf')}>
      <p>
        {t(
          'Add this line to the configuration of {names}, and restart. Without it, a broker whose volume is replaced starts as a second primary.',
          { names: brokers.map(({ name }) => name).join(', ') },
        )}
      </p>
      <pre>{`standbyOf=${primary}`}</pre>
    </Notice>
  ))
}

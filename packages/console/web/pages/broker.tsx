import { useMemo, useState } from 'preact/hooks'
import { call } from '../lib/api.ts'
import { useCall, useMay } from '../lib/hooks.ts'
import { type Text, t } from '../lib/i18n.ts'
import { href } from '../lib/route.ts'
import { Change, type DialogProps, Loss, Opener } from '../parts/dialog.tsx'
import { Card, Input, Page } from '../parts/frame.tsx'
import { Await, Sentence } from '../parts/notices.tsx'
import { List } from '../parts/table.tsx'
import { RemapNote } from './topic-form.tsx'

type Entry = readonly [key: string, value: string]

/** The keys by which a broker deletes old messages. */
const RETENTION = /^(?:fileReservedTime|deleteWhen|cleanFileForciblyEnable|disk\w+Ratio)$/
const UNCHANGEABLE: Readonly<Record<string, Text>> = {
  restart: 'Requires a restart',
  'super-user': 'Requires a Super user',
  'no-effect': 'Has no effect',
}

export function BrokerPage({ address }: { address: string }) {
  const config = useCall('brokers.config', { address })
  const settings = useCall('brokers.settings', { address })
  const about = ([key]: Entry) => settings.data?.[key]
  const isDescribed = Object.keys(settings.data ?? {}).length > 0
  const mayChange = useMay({
    type: 'Cluster',
    name: config.data?.['brokerClusterName'],
    action: 'Update',
  })
  const rows = useMemo<Entry[]>(() => Object.entries(config.data ?? {}), [config.data])
  const change = (entry: Entry) => (
    <Opener kind="small" text={t('Change')} label={t('Change {key}', { key: entry[0] })}>
      {(onClose) => <KeyDialog address={address} entry={entry} onClose={onClose} />}
    </Opener>
  )
  const action = (entry: Entry) => {
    const reason = UNCHANGEABLE[about(entry)?.change ?? '']
    if (reason !== undefined) return <span class="muted nowrap">{t(reason)}</span>
    return (settings.data ?? settings.error) && change(entry)
  }
  const meaning = (entry: Entry) => <Sentence text={about(entry)?.meaning} />
  return (
    <Page
      title={t('Configuration of {name}', {
        name: config.data ? `${config.data['brokerName']} (${address})` : address,
      })}
      parent={[t('Cluster'), href(['cluster'])]}
    >
      <Await of={config}>
        {() => (
          <Card>
            <List
              label={t('Configuration')}
              rows={rows}
              sortedBy={0}
              keyOf={([key]) => key}
              textOf={(entry) => entry.join(' ')}
              empty=""
              columns={[
                { title: t('Setting'), cell: ([key]) => key, sort: ([key]) => key },
                { title: t('Value'), cell: ([, value]) => <code>{value}</code> },
                isDescribed && { title: t('Default'), cell: (entry) => about(entry)?.defaultValue },
                isDescribed && { title: t('Description'), kind: 'wide', cell: meaning },
                mayChange && { title: t('Actions'), kind: 'control', cell: action },
              ]}
            />
          </Card>
        )}
      </Await>
    </Page>
  )
}

function KeyDialog({
  address,
  entry: [key, old],
  onClose,
}: DialogProps & { address: string; entry: Entry }) {
  const [value, setValue] = useState(old)
  return (
    <Change
      title={t('Change {key}', { key })}
      verb={t('Save')}
      done={t('{key} was updated.', { key })}
      isDestructive={RETENTION.test(key)}
      isReady={value !== old}
      run={() => call('brokers.setConfig', { address, key, value })}
      onClose={onClose}
    >
      <Input
        label={t('Value')}
        help={t('This changes only the broker at {address}. The current value is “{value}”.', {
          address,
          value: old,
        })}
        value={value}
        onInput={setValue}
      />
      {key === 'brokerPermission' && <RemapNote />}
      {RETENTION.test(key) && (
        <Loss
          lines={[
            t(
              'This setting controls retention. Messages beyond the new limit are deleted, even if they are unread.',
            ),
          ]}
        />
      )}
    </Change>
  )
}

import { isWriteable } from '@apogee/protocol'
import { inParallel } from '../../operations/answers.ts'
import { brokerPermissions } from '../../operations/server-config.ts'
import { remappedByBroker } from '../../operations/topic/key-remapping.ts'
import { type AdminCommand, command } from '../command.ts'
import {
  BROKER_ADDR,
  CLUSTER_NAME,
  either,
  perhapsOne,
  placeText,
  type WhereOptions,
} from '../shared/options.ts'
import { column, table, wide } from '../shared/output.ts'
import { withRestartHint } from '../shared/restart-hint.ts'

interface GetOptions extends WhereOptions {
  readonly key?: string
}

const COLUMNS = [
  column('address', 'ADDRESS'),
  column('key', 'KEY'),
  column('value', 'VALUE'),
  ...wide(column('broker', 'BROKER')),
]

/** Java: GetBrokerConfigCommand. Codes 26, 106. */
export const getBrokerConfig: AdminCommand = command<GetOptions>({
  name: 'getBrokerConfig',
  path: ['broker', 'get-config'],
  summary: 'Show the configuration of brokers, including slaves',
  options: [
    ...perhapsOne('where', BROKER_ADDR, CLUSTER_NAME),
    { flags: '-k, --key <name>', key: 'key', help: 'only this setting' },
  ],
  arguments: [{ key: 'key', name: '[key]', help: 'only this setting' }],
  examples: [
    'broker get-config -b 10.0.0.1:10911 fileReservedTime',
    'getBrokerConfig -c DefaultCluster',
  ],
  async run({ admin }, { key, ...where }) {
    const { results, problems } = await admin.brokers.config(where)
    const rows = results.flatMap(({ broker, value }) =>
      [...value]
        .filter(([name]) => key === undefined || name === key)
        .toSorted(([a], [b]) => (a < b ? -1 : 1))
        .map(([name, text]) => ({
          address: broker.address,
          broker: broker.brokerName,
          key: name,
          value: text,
        })),
    )
    const isUnknown = key !== undefined && rows.length === 0
    const notes = isUnknown ? [`setting ${key} was not found on any broker that responded`] : []
    return table(COLUMNS, rows, { notes, problems })
  },
})

interface SetOptions extends WhereOptions {
  readonly updateAllBroker?: boolean
  readonly key: string
  readonly value: string
}

const ADVERTISED = /^(?:brokerIP1|listenPort|advertisedPort|externalAddress)$/
const ADVERTISED_NOTE =
  'on an Apogee broker this changes only the advertised address, and only until it restarts; to make it permanent, set brokerIP1, advertisedPort or externalAddress in its configuration'

/** Java: UpdateBrokerConfigSubCommand. Codes 25, 106. */
export const updateBrokerConfig: AdminCommand = command<SetOptions>({
  name: 'updateBrokerConfig',
  path: ['broker', 'set-config'],
  summary: 'Change a setting on running brokers',
  options: [
    ...either('where', BROKER_ADDR, CLUSTER_NAME),
    {
      flags: '-a, --updateAllBroker <boolean>',
      key: 'updateAllBroker',
      help: 'include slaves',
      type: 'boolean',
    },
    { flags: '-k, --key <name>', key: 'key', help: 'setting name', required: true },
    { flags: '-v, --value <value>', key: 'value', help: 'new value', required: true },
  ],
  arguments: [
    { key: 'key', name: '<key>', help: 'setting name', required: true },
    { key: 'value', name: '<value>', help: 'new value', required: true },
  ],
  examples: ['broker set-config -c DefaultCluster fileReservedTime 48'],
  damage: ({ key, value, ...where }) =>
    `${key} will be set to ${value} immediately ${placeText(where)}; the old value is not saved.`,
  async remaps({ admin }, { key, value, ...where }) {
    if (key !== 'brokerPermission' || !Number.isInteger(Number(value))) return []
    const brokers = await admin.cluster.targets(where)
    const before = await brokerPermissions(admin.transport, brokers)
    const changed = brokers.filter(({ address, brokerId }) => {
      const old = before.get(address)
      return (
        brokerId === 0 && (old === undefined || isWriteable(old) !== isWriteable(Number(value)))
      )
    })
    const topics = await inParallel(changed, (one) =>
      remappedByBroker(admin, { brokerAddr: one.address }),
    )
    return topics.flat()
  },
  async run({ admin }, { key, value, updateAllBroker = false, ...where }) {
    const entries = new Map([[key, value]])
    const { results, problems } = await withRestartHint(
      key,
      admin.brokers.setConfig(where, entries, updateAllBroker),
    )
    const columns = [column('address', 'ADDRESS'), column('key', 'KEY'), column('value', 'VALUE')]
    const rows = results.map(({ broker }) => ({ address: broker.address, key, value }))
    const { brokerAddr, clusterName } = where
    const brokers = brokerAddr === undefined ? await admin.cluster.brokers(clusterName) : []
    const isPart = !updateAllBroker && clusterName !== undefined
    const notes: string[] = []
    if (isPart && brokers.some(({ brokerId }) => brokerId !== 0))
      notes.push(`slaves keep their own ${key}; use \`-a true\` to change them too`)
    if (ADVERTISED.test(key) && rows.length > 0) notes.push(ADVERTISED_NOTE)
    return table(columns, rows, { notes, problems })
  },
})

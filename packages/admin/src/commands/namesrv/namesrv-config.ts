import { ORDER_NAMESPACE } from '../../operations/namesrv-operations.ts'
import { remappedByOrderConf } from '../../operations/topic/key-remapping.ts'
import { type AdminCommand, command } from '../command.ts'
import { column, table } from '../shared/output.ts'
import { withRestartHint } from '../shared/restart-hint.ts'

const COLUMNS = [column('namesrv', 'NAMESERVER'), column('key', 'KEY'), column('value', 'VALUE')]

interface GetOptions {
  readonly key?: string
}

/** Java: GetNamesrvConfigCommand. Code 319. */
export const getNamesrvConfig: AdminCommand = command<GetOptions>({
  name: 'getNamesrvConfig',
  path: ['namesrv', 'get-config'],
  summary: 'Show the configuration of the NameServers',
  options: [{ flags: '-k, --key <name>', key: 'key', help: 'only this setting' }],
  arguments: [{ key: 'key', name: '[key]', help: 'only this setting' }],
  examples: ['namesrv get-config'],
  async run({ admin }, { key }) {
    const { results, problems } = await admin.namesrv.config()
    const rows = results.flatMap(({ namesrvAddr, value }) =>
      [...value]
        .filter(([name]) => key === undefined || name === key)
        .toSorted(([a], [b]) => (a < b ? -1 : 1))
        .map(([name, text]) => ({ namesrv: namesrvAddr, key: name, value: text })),
    )
    const isUnknown = key !== undefined && rows.length === 0
    const notes = isUnknown ? [`setting ${key} was not found on any NameServer that responded`] : []
    return table(COLUMNS, rows, { notes, problems })
  },
})

interface SetOptions {
  readonly key: string
  readonly value: string
}

/** Java: UpdateNamesrvConfigCommand. Code 318, at every NameServer. */
export const updateNamesrvConfig: AdminCommand = command<SetOptions>({
  name: 'updateNamesrvConfig',
  path: ['namesrv', 'set-config'],
  summary: 'Change a setting on running NameServers',
  options: [
    { flags: '-k, --key <name>', key: 'key', help: 'setting name', required: true },
    { flags: '-v, --value <value>', key: 'value', help: 'new value', required: true },
  ],
  arguments: [
    { key: 'key', name: '<key>', help: 'setting name', required: true },
    { key: 'value', name: '<value>', help: 'new value', required: true },
  ],
  examples: ['namesrv set-config orderMessageEnable true'],
  damage: ({ key, value }) =>
    `${key} will be set to ${value} immediately on every NameServer; the old value is not saved.`,
  async remaps({ admin }, { key, value }) {
    if (key !== 'orderMessageEnable') return []
    const { results } = await admin.namesrv.config()
    if (results.every((one) => one.value.get(key) === value.toLowerCase())) return []
    // Either direction switches between the order configuration and the route's own queues.
    const topics = [...(await admin.namesrv.listKv(ORDER_NAMESPACE)).keys()]
    return await remappedByOrderConf(admin, new Map(topics.map((topic) => [topic, null])))
  },
  async run({ admin }, { key, value }) {
    const { results, problems } = await withRestartHint(
      key,
      admin.namesrv.setConfig(new Map([[key, value]])),
    )
    const rows = results.map(({ namesrvAddr }) => ({ namesrv: namesrvAddr, key, value }))
    return table(COLUMNS, rows, { problems })
  },
})

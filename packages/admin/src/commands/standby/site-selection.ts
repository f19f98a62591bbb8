import type { AdminOption } from '../command.ts'

export const SITE_SELECTION: readonly AdminOption[] = [
  { flags: '-c, --clusterName <name>', key: 'clusterName', help: 'only this cluster' },
  { flags: '-b, --brokerName <name>', key: 'brokerName', help: 'only this broker name' },
]

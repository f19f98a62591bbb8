import type { MasterCount } from './cluster-plan.ts'

/** The size at which a node's log is rotated. A rotation copies the file while the node waits, hence the low maximum. */
export const LOG_FILE_MIB = { default: 10, max: 100 } as const
/** The number of rotated files that a node keeps. */
export const LOG_FILES = { default: 4, max: 1000 } as const

/** The TLS options of servers, with their names in the parsed options and in options.json. */
export const TLS_OPTIONS = [
  ['tlsConfig', '--tls-config'],
  ['tlsCert', '--tls-cert'],
  ['tlsKey', '--tls-key'],
  ['tlsCa', '--tls-ca'],
  ['tlsPeerCa', '--tls-peer-ca'],
  ['tlsClientCert', '--tls-client-cert'],
  ['tlsClientKey', '--tls-client-key'],
  ['tlsMode', '--tls-mode'],
] as const

/** The options that apply to all nodes, and to every later start. */
export interface RememberedFlags extends Partial<Record<(typeof TLS_OPTIONS)[number][0], string>> {
  readonly logFileSize?: number
  readonly logFiles?: number
}

export interface ClusterFlags {
  readonly dir: string
}

export interface AddMasterFlags extends ClusterFlags {
  readonly yes?: boolean
}

export interface ClusterStartFlags extends ClusterFlags, RememberedFlags {
  readonly mode?: string
  readonly masters?: MasterCount
  readonly slaves?: number
  readonly witness?: boolean
  readonly standby?: boolean
  readonly nameservers?: number
  readonly host?: string
  readonly basePort?: number
  readonly set: readonly { readonly key: string; readonly value: string }[]
  readonly proxyPort?: number
  readonly proxyAddress?: string
  readonly detach?: boolean
  readonly restart?: boolean
  readonly secure?: boolean
}

import type { MasterCount } from './cluster-plan.ts'

export interface ClusterFlags {
  readonly dir: string
}

export interface ClusterStartFlags extends ClusterFlags {
  readonly mode?: string
  readonly masters?: MasterCount
  readonly slaves?: number
  readonly witness?: boolean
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

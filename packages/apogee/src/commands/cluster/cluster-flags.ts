export interface ClusterFlags {
  readonly dir: string
}

export interface ClusterStartFlags extends ClusterFlags {
  readonly mode?: string
  readonly masters?: number
  readonly slaves?: number
  readonly nameservers?: number
  readonly basePort?: number
  readonly set: readonly { readonly key: string; readonly value: string }[]
  readonly detach?: boolean
  readonly secure?: boolean
}

// The nouns of the administration, listed here so that help texts need not load it. A test compares them with the
// commands.

export interface Noun {
  readonly summary: string
  /** Whether this word also starts a server. */
  readonly isServer?: boolean
}

export const NOUNS: Readonly<Record<string, Noun>> = {
  topic: { summary: 'topics: list, create, route, stats, delete' },
  group: { summary: 'consumer groups: list, lag, why, reset-offset' },
  message: { summary: 'messages: find, show, trace, resend' },
  dlq: { summary: 'dead letters: list, resend' },
  cluster: { summary: 'clusters and their brokers', isServer: true },
  broker: { summary: 'brokers: status, replication, get-config, drain', isServer: true },
  namesrv: { summary: 'NameServers: get-config, set-config', isServer: true },
  standby: { summary: 'a standby site: status, switch, unreplicated, resend' },
  client: { summary: 'connected clients' },
  producer: { summary: 'connected producers' },
  kv: { summary: 'key-value configuration of NameServers' },
  access: { summary: 'access control: enable, grant, check, status' },
  user: { summary: 'users: list, create, update, delete' },
  acl: { summary: 'user permissions: list, show, set, delete' },
  metadata: { summary: 'topics, groups and users in one file: export, apply' },
  export: { summary: 'export metadata, settings and metrics to files' },
}

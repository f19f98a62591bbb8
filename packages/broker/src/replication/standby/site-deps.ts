import type { AccessControl } from '@apogee/access'
import type { Logger } from '@apogee/base'
import type { Env } from '@apogee/env'
import type { PeerTrust } from '@apogee/ha'
import type { RemotingClient } from '@apogee/remoting'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { Role } from '../../config/role.ts'
import type { BrokerOuterApi } from '../../name-servers/broker-outer-api.ts'
import type { TableFile } from '../../persist/table-file.ts'
import type { HaServices } from '../ha-services.ts'
import type { MasterServices } from '../master-services.ts'
import type { ReplicaOwners } from '../replica-owners.ts'
import type { Shortening } from '../shortening/plan-shortening.ts'
import type { SlaveService } from '../slave/slave-service.ts'
import type { SiteFile } from './site-state.ts'

export interface SiteDeps extends ReplicaOwners {
  config: BrokerConfig
  env: Env
  log: Logger
  siteFile: SiteFile
  access: AccessControl | null
  advertised: { readonly brokerAddr: string; isOwn(address: string): boolean }
  client: RemotingClient
  files: { readonly topics: TableFile }
  ha: HaServices
  masterServices: MasterServices
  outer: BrokerOuterApi
  role: Role
  slave: SlaveService | null
  trust: PeerTrust
  users: { exchangeWith(address: string): Promise<boolean> }
  /** Returns why this broker would reject sends as a master, or null. */
  sendObstacle: () => { readonly kind: 'disk' | 'setting'; readonly reason: string } | null
  /** Saves all tables. */
  flush: () => Promise<Error[]>
  restart: (shortening?: Shortening) => void
}

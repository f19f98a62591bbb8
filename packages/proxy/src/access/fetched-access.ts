import { AccessControl, type AccessValues, UserFetcher } from '@apogee/access'
import { HandlerRegistry, type SigningCredentials } from '@apogee/remoting'
import { type ProxyOptions, proxyLimitDefaults } from '../options.ts'
import { Remote, type RemoteDeps } from '../remote/remote.ts'
import { addressOf } from '../routes/topic-route.ts'
import type { ProxyAccess } from './guarded-call.ts'

/** The access control of a proxy without a broker in its process. It has a copy of the brokers' users and rules. */
export class FetchedAccess implements ProxyAccess {
  readonly isShared = false
  readonly inner: SigningCredentials | null
  /** Has only the inner user until the first fetch. */
  readonly copy: AccessControl
  private readonly remote: Remote
  private readonly fetcher: UserFetcher
  private clusterNames: readonly string[] = ['']

  /** Begins to fetch. Throws ACCESS_CREDENTIALS_INVALID. */
  constructor(
    values: AccessValues,
    nameServers: ProxyOptions['nameServers'],
    deps: Pick<RemoteDeps, 'env' | 'log' | 'clientTls'>,
  ) {
    // Only the brokers know whether the first administrator still exists, and its password.
    this.copy = new AccessControl(
      { ...values, initAuthenticationUser: '' },
      { clock: deps.env.clock, log: deps.log, clusterNames: () => this.clusterNames },
    )
    this.inner = this.copy.inner
    const own = { signer: this.copy.signer, registry: new HandlerRegistry(), opened() {} }
    this.remote = new Remote(nameServers, proxyLimitDefaults.timeoutMs, { ...deps, ...own })
    this.fetcher = new UserFetcher(this.copy, {
      client: this.remote.client,
      brokers: () => this.brokers(),
    })
    this.fetcher.start()
  }

  control(): AccessControl | null {
    return this.fetcher.hasUsers ? this.copy : null
  }

  refresh(): Promise<void> {
    return this.fetcher.refresh()
  }

  /** Returns why the proxy has no users yet; null when it has them. */
  notReady(): string | null {
    const { hasUsers, problem } = this.fetcher
    if (hasUsers) return null
    return `the users and rules have not been fetched from a broker${problem === null ? ' yet' : `: ${problem}`}`
  }

  stop(): Promise<void> {
    this.fetcher.stop()
    return this.remote.close()
  }

  /** Returns the address of each master, or of a slave in its place. */
  private async brokers(): Promise<string[]> {
    const brokers = [...(await this.remote.clusterInfo()).brokerAddrTable.values()]
    if (brokers.length > 0) this.clusterNames = [...new Set(brokers.map(({ cluster }) => cluster))]
    return brokers.flatMap((broker) => addressOf(broker) ?? [])
  }
}

import type { AccessValues } from '@apogee/access'
import type { Env } from '@apogee/env'
import { NameServer } from '@apogee/namesrv'
import { DEFAULT_TLS_STATUS } from '../../tls/default-tls.ts'
import { defaultIdentity } from '../../tls/self-signed.ts'
import { EmbeddedNode, type NodeDeps, type Server } from './node.ts'

/**
 * Limit for silent connections with virtual time, in s: a day, which is the longest that the key accepts. Clients are
 * silent during an advance; brokers send something every 30 s.
 */
const PATIENT_IDLE_S = 86_400

interface NamesrvNodeDeps extends NodeDeps {
  readonly accessValues: () => AccessValues
  readonly onMissingRoute: (topic: string) => Promise<void> | null
}

type RunningNameServer = Server & Pick<NameServer, 'hasMaster'>

/** A NameServer of a cluster. A restart keeps its KV configuration and loses what it knew about brokers. */
export class NamesrvNode extends EmbeddedNode<RunningNameServer, NamesrvNodeDeps> {
  private readonly folder: string
  private readonly isVirtual: boolean

  constructor(index: number, root: string, isVirtual: boolean, deps: NamesrvNodeDeps) {
    const name = `namesrv-${index + 1}`
    super(name, deps)
    this.folder = `${root}/${name}`
    this.isVirtual = isVirtual
  }

  protected async boot(env: Env): Promise<RunningNameServer> {
    const { accessValues, log, onMissingRoute } = this.deps
    const values = {
      ...accessValues(),
      listenPort: 0,
      bindAddress: '127.0.0.1',
      kvConfigPath: `${this.folder}/kvConfig.json`,
      configStorePath: `${this.folder}/namesrv.conf`,
      ...(this.isVirtual ? { serverChannelMaxIdleTimeSeconds: PATIENT_IDLE_S } : {}),
    }
    const server = new NameServer(values, {
      env,
      log,
      tls: defaultIdentity,
      keepsHistory: true,
      onMissingRoute,
      accessFacts: () => ({ tls: DEFAULT_TLS_STATUS }),
    })
    const { port } = await server.start()
    return {
      address: `127.0.0.1:${port}`,
      access: server.access,
      hasMaster: (brokerName, brokerAddr) => server.hasMaster(brokerName, brokerAddr),
      stop: (graceMs) => server.stop(graceMs),
    }
  }
}

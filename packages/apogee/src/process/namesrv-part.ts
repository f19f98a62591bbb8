import { NameServer, namesrvConfigTable } from '@apogee/namesrv'
import { ConfFileWriter } from '../config/conf-file-writer.ts'
import {
  type NamesrvSettings,
  type NamesrvSources,
  namesrvDump,
  namesrvSettings,
} from '../config/namesrv-settings.ts'
import { unsupportedSettings } from '../config/placed-problem.ts'
import { ConfigReload } from '../config/reload.ts'
import { loopback } from './loopback.ts'
import { checkOpenFiles } from './open-files.ts'
import { fillOwnCredentials, logOwnCredentials } from './own-credentials.ts'
import type { Part, PartDeps } from './server-process.ts'
import type { Shutdown } from './shutdown.ts'

/**
 * Time in which brokers find a NameServer that has started: they try twice a second, resolve its name every two seconds,
 * and may have to wait for an attempt to connect that began too early. Readiness cannot wait for a registration instead,
 * because Kubernetes sends no traffic to a server that is not ready.
 */
const LEARN_ROUTES_MS = 5000

/**
 * Starts a NameServer. With `hasOwnBroker` it is ready at once, since the broker of its process tells when it has
 * registered. SIGHUP makes it read its configuration file again. Rejects with REMOTING_BIND_FAILED,
 * CONFIG_FILE_DAMAGED or a DiskError.
 */
export async function startNamesrv(
  settings: NamesrvSettings,
  sources: NamesrvSources,
  deps: PartDeps & { shutdown: Shutdown; hasOwnBroker?: boolean },
): Promise<Part & { server: NameServer }> {
  const { hasOwnBroker = false, log, shutdown, ...ports } = deps
  const path = settings.config.configStorePath ?? ''
  const file = path === '' ? null : new ConfFileWriter(path, deps.env)
  if (fillOwnCredentials(settings.config) && !hasOwnBroker) logOwnCredentials(log, false)
  const server = new NameServer(settings.config, {
    log,
    ...ports,
    keepsHistory: true,
    unsupported: unsupportedSettings(settings.problems),
    accessFacts: () => ({ tls: deps.tlsStatus() }),
    ...(file === null ? {} : { keepConfig: (changes) => file.keep(changes) }),
  })
  checkOpenFiles(server.config.connectionsMax, log)
  const { port } = await server.start()
  const { bindAddress, externalListenPort } = server.config
  const external = externalListenPort < 0 ? {} : { namesrvExternal: externalListenPort }
  const listening = { namesrv: port, ...external }
  const startedMs = performance.now()
  const notReady = (): string | null => {
    const { needWaitForService, waitSecondsForService } = server.config
    const serviceMs = needWaitForService ? waitSecondsForService * 1000 : 0
    const waitMs = Math.max(serviceMs, hasOwnBroker ? 0 : LEARN_ROUTES_MS)
    const leftSeconds = Math.ceil((startedMs + waitMs - performance.now()) / 1000)
    return leftSeconds > 0
      ? `is waiting another ${leftSeconds} s for brokers to register their routes`
      : null
  }
  const target = {
    name: 'namesrv',
    read: () => {
      const fresh = namesrvSettings(sources)
      return { ...fresh, values: namesrvDump(fresh.config) }
    },
    isReloadable: (key: string) => namesrvConfigTable.get(key)?.reloadable === true,
    update: (changes: ReadonlyMap<string, string>) => server.updateConfig(changes)?.detail ?? null,
  }
  const reload = new ConfigReload(target, settings.entries, log)
  shutdown.onReload(() => reload.reload())
  return {
    server,
    access: server.access,
    nameservers: [`${loopback(bindAddress)}:${port}`],
    name: 'namesrv',
    addresses: Object.entries(listening).map(([what, at]) => ({
      what,
      address: `${bindAddress}:${at}`,
    })),
    startLine: `The Name Server boot success. serializeType=JSON, address ${bindAddress}:${port}`,
    host: bindAddress,
    ports: listening,
    store: null,
    notReady,
    metrics: () =>
      [...server.metrics()].map((one) => ({
        ...one,
        labels: { node_type: 'namesrv', ...one.labels },
      })),
    isIdle: () => true,
    leave: () => {},
    stop: async (graceMs) => {
      await server.stop(graceMs)
      await file?.settled()
    },
  }
}

import { join } from 'node:path'
import { credentialsOf } from '@apogee/access'
import { isMalformed, type Logger } from '@apogee/base'
import type { CliIo } from '../../cli/io.ts'
import { type BrokerSettings, brokerSettings } from '../../config/broker-settings.ts'
import { readConfFile } from '../../config/conf-file.ts'
import { type AccessNotice, accessNotice } from '../../process/access-notice.ts'
import type { Started } from '../../process/banner.ts'
import { keepContextTls } from '../../secure/keep-context.ts'
import { type Secured, secureFiles } from '../../secure/secure-files.ts'
import { loginNotes } from '../../secure/start-context.ts'
import { ClusterError } from './cluster-error.ts'
import { readOptions } from './cluster-options.ts'
import { contextTls } from './cluster-tls.ts'
import { nodeEnvironment } from './node-environment.ts'
import { type NodeFolder, serverConfs } from './node-folders.ts'
import type { NodeProcess } from './node-process.ts'

/** Turns access control on in the files of all nodes. Rejects with CLUSTER_NODE_STATE when a node runs without it. */
export async function secureCluster(
  dir: string,
  processes: readonly NodeProcess[],
): Promise<Secured> {
  const nodes = processes.map(({ node }) => node)
  const files = serverConfs(nodes)
  const open = processes.find(({ node, pid }) => {
    const sources = node.kind === 'proxy' ? files : [node.conf]
    return pid !== null && !sources.every(isSecured)
  })
  if (open !== undefined) {
    throw new ClusterError(
      'CLUSTER_NODE_STATE',
      `${open.label} is running without access control`,
      {
        hint: 'stop the cluster first with `apogee cluster stop`',
      },
    )
  }
  const secured = await secureFiles(files, join(dir, 'secrets'))
  // APOGEE_ADMIN_PASSWORD wins over the files.
  const { values } = firstBroker(nodes).config
  const admin = credentialsOf(values, 'initAuthenticationUser')
  return admin === null || isMalformed(admin) ? secured : { ...secured, admin }
}

/** Describes the access control of a cluster by that of its first broker, and warns when it refuses nobody. */
export function clusterAccess(nodes: readonly NodeFolder[], log: Logger): AccessNotice {
  const { values } = firstBroker(nodes).config
  const control = { isDryRun: values.accessControlDryRun, authorizes: values.authorizationEnabled }
  const proxies = nodes.filter(({ kind }) => kind === 'proxy')
  const parts = [{ name: 'broker', host: values.bindAddress }, ...proxies]
  return accessNotice(values.authenticationEnabled ? control : null, parts, log)
}

/** Returns the banner line that says where the console password of a secured cluster is. */
export function clusterLogin(
  io: CliIo,
  dir: string,
  nodes: readonly NodeFolder[],
): Started['notes'] {
  return loginNotes(io.environment, join(dir, 'secrets'), firstBroker(nodes))
}

/** Gives the cluster's context its TLS options. Those that the user has put there stay until the cluster's change. */
export function clusterContextTls(io: CliIo, dir: string, isChanged: boolean, log: Logger): void {
  const place = join(dir, 'secrets')
  try {
    const tls = contextTls(readOptions(dir))
    if (tls !== null) keepContextTls(io.environment, place, tls, isChanged)
  } catch (err) {
    log.warn(
      { event: 'context_not_saved', place, err },
      'The TLS options could not be saved in the CLI context',
    )
  }
}

function firstBroker(nodes: readonly NodeFolder[]): BrokerSettings {
  const path = nodes.find(({ kind }) => kind === 'broker')?.conf
  return brokerSettings({ path, flags: [], environment: nodeEnvironment() })
}

function isSecured(conf: string): boolean {
  return readConfFile(conf).some(
    ({ key, value }) => key === 'authenticationEnabled' && value.trim().toLowerCase() === 'true',
  )
}

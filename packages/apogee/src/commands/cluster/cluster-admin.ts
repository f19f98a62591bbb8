import { dirname } from 'node:path'
import type { Admin } from '@apogee/admin'
import { connectionAdmin } from '../../cli/context/open-admin.ts'
import { serverKeysIn } from '../../secure/server-keys.ts'
import { readOptions } from './cluster-options.ts'
import { commandTls } from './cluster-tls.ts'
import { serverConfs } from './node-folders.ts'
import type { NodeProcess } from './node-process.ts'

/** Makes an Admin for the running nodes. The owner of the folder can read their secret and keys, so it needs no context. */
export async function clusterAdmin(
  processes: readonly NodeProcess[],
  timeoutMs: number,
): Promise<Admin> {
  const running = processes.filter(({ state }) => state === 'running')
  const nameservers = running.flatMap(({ address, node }) =>
    node.kind === 'namesrv' ? address : [],
  )
  const credentials = serverKeysIn(serverConfs(running.map(({ node }) => node)))
  const [first] = running
  const tls = first === undefined ? null : await commandTls(readOptions(dirname(first.node.folder)))
  return connectionAdmin({ nameservers, credentials, tls }, timeoutMs)
}

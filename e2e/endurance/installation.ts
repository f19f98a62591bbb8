// The built package and the certificates that all servers of a run use.
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { issue } from 'apogee/testing'
import { buildPackages } from '../../scripts/build/build-packages.ts'
import { PUBLISHED } from '../../scripts/build/published.ts'
import { rootFolder } from '../harness/builds.ts'

export interface Installation {
  readonly bin: string
  readonly ca: string
  readonly caFile: string
  /** Returns the arguments of `node` that start a server. */
  readonly command: (server: 'namesrv' | 'broker' | 'proxy') => string[]
}

export async function install(dir: string): Promise<Installation> {
  const bin = process.env['APOGEE_BIN'] ?? (await build(dir))
  const write = (name: string, text: string): string => {
    writeFileSync(join(dir, name), text, { mode: 0o600 })
    return join(dir, name)
  }
  const issuer = issue('authority', { isCa: true })
  const { cert, key } = issue('server', { issuer })
  const caFile = write('ca.pem', issuer.cert)
  const identity = ['--tls-cert', write('server.pem', cert), '--tls-key', write('server.key', key)]
  // The Go client does not support TLS.
  const tls = [...identity, '--tls-peer-ca', caFile, '--tls-mode', 'permissive']
  const probe = ['--expose-gc', '--import', import.meta.resolve('./heap-probe.js')]
  return { bin, ca: issuer.cert, caFile, command: (server) => [...probe, bin, server, ...tls] }
}

/** The run has its own copy, so that a build in the checkout does not affect the servers that it restarts. */
async function build(dir: string): Promise<string> {
  symlinkSync(join(rootFolder, 'node_modules'), join(dir, 'node_modules'))
  const published = PUBLISHED.filter(({ name }) => name === 'apogee')
  const [built] = await buildPackages(rootFolder, join(dir, 'packages'), published)
  return join(built!.folder, 'bin', 'apogee.js')
}

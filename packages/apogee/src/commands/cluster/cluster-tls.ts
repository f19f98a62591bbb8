// Derives from a cluster's TLS options how commands connect to its nodes, and checks the options before they are saved.
import { isIP } from 'node:net'
import { nodeEnv } from '@apogee/env/node'
import type { Connection } from '../../cli/context/connection.ts'
import type { ContextTls } from '../../cli/context/context-file.ts'
import { formatProblem } from '../../config/placed-problem.ts'
import { loadMaterial, readContents, type TlsMaterial } from '../../tls/tls-material.ts'
import { type TlsFlags, type TlsSettings, tlsSettings } from '../../tls/tls-settings.ts'
import { ClusterError } from './cluster-error.ts'

/**
 * Commands connect as one node connects to another. Resolves to null if that is without TLS. Rejects with
 * TLS_FILE_UNREADABLE, TLS_IDENTITY_INVALID.
 */
export async function commandTls(flags: TlsFlags): Promise<Connection['tls']> {
  const { tls } = tlsSettings(flags, process.env)
  if (!usesTls(tls)) return null
  const { client } = await load({ ...tls, server: null, clientEnabled: true })
  // The material has its certificates and keys as PEM text.
  return client as Connection['tls']
}

/** Returns the same as `commandTls`, as the files for a context. */
export function contextTls(flags: TlsFlags): ContextTls | null {
  const { tls } = tlsSettings(flags, process.env)
  if (!usesTls(tls)) return null
  const { authServer, ca, cert, key } = tls.client
  const showsCertificate = tls.server?.requireClientCert === true
  return {
    ...(ca !== undefined && { ca }),
    ...(showsCertificate && cert !== undefined && key !== undefined && { cert, key }),
    ...(!authServer && { verify: false }),
  }
}

/**
 * Checks the options and their files. If nodes verify each other, the certificate must list each of `hosts`. Rejects with
 * CLUSTER_OPTION_INVALID, TLS_FILE_UNREADABLE, TLS_IDENTITY_INVALID.
 */
export async function checkTls(
  flags: TlsFlags,
  hosts: readonly string[],
  hint = "add each to the certificate's subjectAltName, or use other values of --host and brokerIP1",
): Promise<void> {
  const { problems, tls } = tlsSettings(flags, process.env)
  const problem = problems.find(({ severity }) => severity === 'error')
  if (problem !== undefined) throw invalid(formatProblem(problem))
  const { chains } = await load(tls)
  if (!tls.clientEnabled) return
  if (tls.mode === 'disabled')
    throw invalid('TLS between the nodes requires a TLS mode other than disabled')
  if (!tls.client.authServer) return
  const chain = chains.find(({ use }) => use === 'server')
  if (chain === undefined) throw invalid('--tls-peer-ca requires --tls-cert and --tls-key')
  const certificate = chain.all[0]!
  const missing = [...new Set(hosts)].filter((host) => {
    const listed = isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)
    return listed === undefined
  })
  if (missing.length === 0) return
  throw new ClusterError(
    'CLUSTER_OPTION_INVALID',
    `${chain.path} does not list ${missing.join(' and ')}, at which the nodes reach each other`,
    { hint },
  )
}

function usesTls({ clientEnabled, refusesPlainClients }: TlsSettings): boolean {
  return clientEnabled || refusesPlainClients
}

function load(tls: TlsSettings): Promise<TlsMaterial> {
  return loadMaterial(tls, readContents(tls, nodeEnv().disk))
}

function invalid(message: string): ClusterError {
  return new ClusterError('CLUSTER_OPTION_INVALID', message)
}

// Collects the files and random values that the generator needs.
import { join } from 'node:path'
import { parseAddress } from '@apogee/remoting'
import { shippedFile } from '../../../own-package.ts'
import { newPassword } from '../../../secure/secret-file.ts'
import { SECRET_FILES } from '../../../secure/secure-files.ts'
import { parseCertificates } from '../../../tls/pem.ts'
import { ClusterError } from '../cluster-error.ts'
import { checkTls } from '../cluster-tls.ts'
import type { Inputs, Texts } from './cluster-files.ts'
import { invalid } from './hosts.ts'
import type { Layout, Machine } from './layout.ts'
import { readText } from './output-directory.ts'

/** Rejects with CLUSTER_FOLDER, CLUSTER_OPTION_INVALID, TLS_FILE_UNREADABLE, TLS_IDENTITY_INVALID. */
export async function readInputs(dir: string, layout: Layout, wasSecure: boolean): Promise<Inputs> {
  const { secure, tlsCert } = layout.options
  const names = secure ? SECRET_FILES : []
  const secrets = new Map(
    names.map((name) => [name, secretIn(join(dir, 'secrets', name), wasSecure)]),
  )
  const certificates = new Map<string, Texts>()
  for (const machine of tlsCert === undefined ? [] : layout.machines) {
    certificates.set(machine.host, await certificateOf(layout, machine))
  }
  return { shipped: shippedFile, secrets, certificates }
}

function secretIn(path: string, mustExist: boolean): string {
  const text = readText(path)
  if (text === null && !mustExist) return `${newPassword()}\n`
  if (text?.trim()) return text
  throw new ClusterError('CLUSTER_FOLDER', `${path} is missing or empty`, {
    hint: 'restore it from /etc/apogee/secrets on a machine of the cluster',
  })
}

async function certificateOf({ options }: Layout, machine: Machine): Promise<Texts> {
  const own = (path = ''): string => path.replaceAll('{host}', machine.host)
  const paths = {
    tlsCert: own(options.tlsCert),
    tlsKey: own(options.tlsKey),
    tlsPeerCa: own(options.tlsPeerCa),
  }
  const { proxyAddress } = options
  const names = [
    machine.host,
    ...machine.brokers.flatMap(({ virtualAddress }) => virtualAddress ?? []),
  ]
  if (machine.hasProxy && proxyAddress !== undefined) {
    names.push(parseAddress(proxyAddress)?.host ?? proxyAddress)
  }
  await checkTls(paths, names, "add each to the certificate's subjectAltName")
  const [chain, authorities] = [readText(paths.tlsCert) ?? '', readText(paths.tlsPeerCa) ?? '']
  const presented = parseCertificates(paths.tlsCert, Buffer.from(chain)).all
  const trusted = parseCertificates(paths.tlsPeerCa, Buffer.from(authorities)).all
  if (!presented.some((one) => trusted.some(({ publicKey }) => one.verify(publicKey)))) {
    throw invalid(
      `${paths.tlsPeerCa} lacks the CA of ${paths.tlsCert}, so the servers would reject each other`,
      'add the CA to the former, and any intermediate certificates to the latter',
    )
  }
  return new Map([
    ['server.pem', chain],
    ['server.key', readText(paths.tlsKey) ?? ''],
    ['ca.pem', authorities],
  ])
}

// Checks host names and addresses. The accepted ones need no escaping in a path, a unit or a configuration file.
import { isIP } from 'node:net'
import { isLoopbackHost } from '@apogee/remoting'
import { ClusterError } from '../cluster-error.ts'

const NAME_LENGTH_MAX = 253
const LABEL = /^[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?$/
/** Resolvers read a name that ends like this as an abbreviated IPv4 address. */
const NUMBER = /^(?:\d+|0x[\da-f]*)$/
/** Unspecified, multicast, broadcast, IPv4-mapped and IPv6 link-local addresses. */
const NO_MACHINE = /^(?:0\.|22[4-9]\.|23\d\.|255\.|::$|::ffff:|ff[\da-f]{2}:|fe[89ab][\da-f]:)/
const LOOPBACK_NAME =
  /^(?:localhost[46]?(?:\.localdomain[46]?)?|ip6-(?:localhost|loopback)|.*\.localhost)$/

export function invalid(message: string, hint?: string): ClusterError {
  return new ClusterError('CLUSTER_OPTION_INVALID', message, hint === undefined ? {} : { hint })
}

/** Returns the canonical form of a host, so that two spellings compare equal. Throws CLUSTER_OPTION_INVALID. */
export function canonicalHost(option: string, text: string): string {
  const address = text.replace(/^\[(.*:.*)\]$/, '$1')
  if (isIP(address) !== 0 && !address.includes('%')) {
    const host =
      isIP(address) === 4 ? address : new URL(`http://[${address}]`).hostname.slice(1, -1)
    if (!NO_MACHINE.test(host)) return host
    throw invalid(`${option}: other machines cannot connect to the address ${text}`)
  }
  const name = text.toLowerCase().replace(/\.$/, '')
  const labels = name.split('.')
  const isName = name.length <= NAME_LENGTH_MAX && labels.every((label) => LABEL.test(label))
  if (isName && !NUMBER.test(labels.at(-1)!)) return name
  throw invalid(
    `${option}: ${JSON.stringify(text)} is not a host name or an IP address`,
    'separate hosts with commas, and omit ports and user names',
  )
}

export function isLoopback(host: string): boolean {
  return isLoopbackHost(host) || LOOPBACK_NAME.test(host)
}

/** Returns the name of a machine's directory. It has no colon, which scp would read as the end of a host name. */
export function directoryOf(host: string): string {
  return host.replaceAll(':', '_')
}

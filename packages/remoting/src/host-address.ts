// Addresses as RocketMQ stores and prints them. An IPv4 peer of an IPv6 socket (`::ffff:10.0.0.7`) counts as an IPv4 peer.
import { parseIpAddress } from '@apogee/base'

/** Converts an address to its 4 or 16 bytes. Other text gives `0.0.0.0`: a socket that is gone has no address. */
export function addressBytes(address: string): Uint8Array {
  return parseIpAddress(address) ?? new Uint8Array(4)
}

/** Joins address and port: "10.0.0.1:10911", "[::1]:10911". */
export function hostAndPort(address: string, port: number): string {
  const plain = plainAddress(address)
  return plain.includes(':') ? `[${plain}]:${port}` : `${plain}:${port}`
}

/** Splits "host:port" or "[v6]:port"; `null` when it is neither. */
export function parseAddress(address: string): { host: string; port: number } | null {
  const match = /^(?:\[([^\]]+)\]|([^:[\]]+)):([0-9]{1,5})$/.exec(address.trim())
  if (match === null) return null
  const port = Number(match[3])
  return port > 0xffff ? null : { host: (match[1] ?? match[2])!, port }
}

/** Whether a host is `localhost` or a loopback address. */
export function isLoopbackHost(host: string): boolean {
  const plain = plainAddress(host)
  if (plain.includes(':')) return plain === '::1'
  return plain === 'localhost' || parseIpAddress(plain)?.[0] === 127
}

function plainAddress(address: string): string {
  const zone = address.indexOf('%')
  const bare = zone < 0 ? address : address.slice(0, zone)
  return /^::ffff:[0-9.]+$/i.test(bare) ? bare.slice(7) : bare
}

/**
 * Puts the name of the peer in front of an error text, unless the text contains it: errors of the system often name the
 * address or the host themselves.
 */
export function ofPeer(peer: string, text: string): string {
  const host = parseAddress(peer)?.host
  const isNamed = text.includes(peer) || (host !== undefined && text.endsWith(` ${host}`))
  return isNamed ? text : `${peer}: ${text}`
}

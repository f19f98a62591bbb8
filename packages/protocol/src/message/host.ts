import { assert, parseIpAddress, readInt32, writeInt32 } from '@apogee/base'

// A host field has the address, 4 bytes (IPv4) or 16 (IPv6), and then the port as an i32.

/** The bytes before an IPv4 address in a field for an IPv6 address. */
const MAPPED_PREFIX = Buffer.from('00000000000000000000ffff', 'hex')

/** An IP address as text and a port. */
export interface Host {
  readonly address: string
  readonly port: number
}

/**
 * Returns the 4 or 16 bytes of an IP address, or `null` when the text is not an IP address. Host names are not resolved.
 * An IPv4 address in IPv6 form (`::ffff:1.2.3.4`, as dual-stack sockets report it) gives 4 bytes. A zone (`%eth0`) is
 * ignored.
 */
export function addressBytes(address: string): Uint8Array | null {
  // A zone belongs only to an IPv6 address, and an IPv4 part only to its end.
  if (address.length > 64 || /^[^:]*%|^[^%]*\.[^%]*:/.test(address)) return null
  return parseIpAddress(address)
}

/** Returns the text of an address with 4 or 16 bytes. IPv6 addresses have the short form of RFC 5952. */
export function formatAddress(bytes: Uint8Array, start: number, length: number): string {
  if (length === 4) {
    return `${bytes[start]!}.${bytes[start + 1]!}.${bytes[start + 2]!}.${bytes[start + 3]!}`
  }
  assert(length === 16, 'an address has 4 or 16 bytes', length)
  const groups: number[] = []
  for (let i = 0; i < 16; i += 2) groups.push((bytes[start + i]! << 8) | bytes[start + i + 1]!)
  const [runStart, runLength] = longestZeroRun(groups)
  const hex = groups.map((group) => group.toString(16))
  if (runLength < 2) return hex.join(':')
  return `${hex.slice(0, runStart).join(':')}::${hex.slice(runStart + runLength).join(':')}`
}

function longestZeroRun(groups: readonly number[]): [start: number, length: number] {
  let best: [number, number] = [0, 0]
  let start = 0
  for (let i = 0; i <= groups.length; i++) {
    if (groups[i] === 0) continue
    if (i - start > best[1]) best = [start, i - start]
    start = i + 1
  }
  return best
}

/** Returns a host field (8 or 20 bytes), or `null` when the address is not an IP address or the port is out of range. */
export function hostBytes(host: Host): Uint8Array | null {
  const address = addressBytes(host.address)
  if (address === null || !isPort(host.port)) return null
  const bytes = new Uint8Array(address.length + 4)
  bytes.set(address)
  writeInt32(bytes, address.length, host.port)
  return bytes
}

/** Overwrites the host field at `start` with another one. Returns false if an IPv6 host does not fit. */
export function overwriteHost(
  bytes: Uint8Array,
  start: number,
  length: number,
  host: Uint8Array,
): boolean {
  if (host.length > length) return false
  if (host.length < length) bytes.set(MAPPED_PREFIX, start)
  bytes.set(host, start + length - host.length)
  return true
}

/** Reads the host field of 8 or 20 bytes at `start`. Returns `null` when the port is out of range. */
export function readHost(bytes: Uint8Array, start: number, length: number): Host | null {
  const port = readInt32(bytes, start + length - 4)
  if (!isPort(port)) return null
  return { address: formatAddress(bytes, start, length - 4), port }
}

/** Returns `1.2.3.4:10911` or `[::1]:10911`. */
export function formatHost(host: Host): string {
  return host.address.includes(':')
    ? `[${host.address}]:${host.port}`
    : `${host.address}:${host.port}`
}

/** Reads `1.2.3.4:10911` or `[::1]:10911`. Returns `null` for any other text, host names included. */
export function parseHost(text: string): Host | null {
  const colon = text.lastIndexOf(':')
  if (colon < 0 || !/^\d{1,5}$/.test(text.slice(colon + 1))) return null
  const port = Number(text.slice(colon + 1))
  const bracketed = text.startsWith('[') && text[colon - 1] === ']'
  const address = bracketed ? text.slice(1, colon - 1) : text.slice(0, colon)
  if (!bracketed && address.includes(':')) return null
  const bytes = addressBytes(address)
  if (bytes === null || !isPort(port)) return null
  return { address: formatAddress(bytes, 0, bytes.length), port }
}

function isPort(port: number): boolean {
  return Number.isInteger(port) && port >= 0 && port <= 65535
}

/** A network contains the addresses whose first `bits` bits are the same. */
export interface IpNetwork {
  readonly address: Uint8Array
  readonly bits: number
}

/** Reads an address or a network (`10.1.2.3`, `10.0.0.0/8`, `fd00::/8`). Returns null when the text is neither. */
export function parseIpNetwork(text: string): IpNetwork | null {
  const [host = '', prefix, rest] = text.split('/')
  const address = parseIpAddress(host)
  const bitsMax = (address?.length ?? 0) * 8
  const bits = prefix === undefined ? bitsMax : wholeNumber(prefix, bitsMax)
  return address === null || bits < 0 || rest !== undefined ? null : { address, bits }
}

/** Whether a network contains an address of four or sixteen bytes. */
export function networkContains({ address, bits }: IpNetwork, other: Uint8Array): boolean {
  if (address.length !== other.length) return false
  const whole = bits >> 3
  for (let i = 0; i < whole; i++) if (address[i] !== other[i]) return false
  const rest = bits & 7
  return rest === 0 || (address[whole]! ^ other[whole]!) >> (8 - rest) === 0
}

/**
 * Returns the four or sixteen bytes of an address, or null when the text is none. An IPv4 address
 * in IPv6 form (`::ffff:10.0.0.1`) gives four.
 */
export function parseIpAddress(text: string): Uint8Array | null {
  const bare = text.split('%', 1)[0]!
  if (!bare.includes(':')) return parseIpv4(bare)
  const bytes = parseIpv6(bare)
  const isMapped = bytes?.every((byte, i) => i >= 12 || byte === (i < 10 ? 0 : 0xff)) ?? false
  return isMapped ? bytes!.slice(12) : bytes
}

function parseIpv4(text: string): Uint8Array | null {
  const parts = text.split('.')
  const bytes = parts.map((part) => wholeNumber(part, 255))
  return parts.length === 4 && !bytes.includes(-1) ? Uint8Array.from(bytes) : null
}

function parseIpv6(text: string): Uint8Array | null {
  const halves = text.split('::')
  if (halves.length > 2) return null
  const head = groupBytes(halves[0]!)
  const tail = halves.length === 2 ? groupBytes(halves[1]!) : []
  if (head === null || tail === null) return null
  const missing = 16 - head.length - tail.length
  if (halves.length === 2 ? missing < 2 : missing !== 0) return null
  return Uint8Array.from([...head, ...new Array<number>(missing).fill(0), ...tail])
}

function groupBytes(text: string): number[] | null {
  if (text === '') return []
  const bytes: number[] = []
  const groups = text.split(':')
  for (const [i, group] of groups.entries()) {
    if (group.includes('.')) {
      const last = i === groups.length - 1 ? parseIpv4(group) : null
      if (last === null) return null
      bytes.push(...last)
    } else {
      if (!/^[0-9a-fA-F]{1,4}$/.test(group)) return null
      const value = Number.parseInt(group, 16)
      bytes.push(value >> 8, value & 0xff)
    }
  }
  return bytes
}

function wholeNumber(text: string, max: number): number {
  const value = /^\d{1,3}$/.test(text) ? Number(text) : -1
  return value <= max ? value : -1
}

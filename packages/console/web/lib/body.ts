// The forms in which the body of a message is shown.

export function bytesOf(base64: string): Uint8Array<ArrayBuffer> {
  const text = atob(base64)
  const bytes = new Uint8Array(text.length)
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at)
  return bytes
}

export function base64Of(bytes: Uint8Array): string {
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''))
}

/** Returns the text of a body; null when it is binary. A body that `isTruncated` may end inside a character. */
export function textOf(bytes: Uint8Array, isTruncated = false): string | null {
  if (bytes.includes(0)) return null
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, {
      stream: isTruncated,
    })
  } catch {
    return null
  }
}

export interface JsonToken {
  readonly kind: 'name' | 'string' | 'value' | 'mark'
  readonly text: string
}

/** Deeper levels get no further indentation, or a body of brackets would take the square of its size. */
const INDENTS_MAX = 32

/**
 * Lays a JSON text out, and returns null for any other text. Numbers and strings stay as they are written, because parsing
 * would round a 64-bit id, and drop a name that stands twice.
 */
export function jsonTokens(text: string): JsonToken[] | null {
  try {
    JSON.parse(text)
  } catch {
    return null
  }
  const parts = text.match(/"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s{}[\],:"]+/g)!
  const isOpening = (at: number): boolean => parts[at] === '{' || parts[at] === '['
  const isClosing = (at: number): boolean => parts[at] === '}' || parts[at] === ']'
  let depth = 0
  const line = (): string => `\n${'  '.repeat(Math.min(depth, INDENTS_MAX))}`
  return parts.map((part, at): JsonToken => {
    depth += Number(isOpening(at)) - Number(isClosing(at))
    if (isOpening(at)) return { kind: 'mark', text: isClosing(at + 1) ? part : part + line() }
    if (isClosing(at)) return { kind: 'mark', text: isOpening(at - 1) ? part : line() + part }
    if (part === ',' || part === ':')
      return { kind: 'mark', text: part + (part === ',' ? line() : ' ') }
    if (parts[at + 1] === ':') return { kind: 'name', text: part }
    return { kind: part.startsWith('"') ? 'string' : 'value', text: part }
  })
}

export function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(' ')
}

/** Returns null unless the text is pairs of hex digits. */
export function bytesOfHex(text: string): Uint8Array | null {
  const digits = text.replace(/\s/g, '')
  if (digits.length % 2 !== 0 || /[^\da-f]/i.test(digits)) return null
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16))
}

export function hexDump(bytes: Uint8Array): string {
  return Array.from({ length: Math.ceil(bytes.length / 16) }, (_, line) => {
    const row = bytes.subarray(line * 16, line * 16 + 16)
    const letters = String.fromCharCode(
      ...row.map((byte) => (byte >= 32 && byte < 127 ? byte : 46)),
    )
    return `${(line * 16).toString(16).padStart(8, '0')}  ${hexOf(row).padEnd(47)}  ${letters}`
  }).join('\n')
}

import type { IncomingMessage } from 'node:http'
import { ApogeeError } from '@apogee/base'

export const LOOKUP_FAILED = 'NAMESRV_LOOKUP_FAILED'
const TIMEOUT_MS = 3000
/** The longest delay of a Node.js timer. */
const TIMEOUT_MAX_MS = 2 ** 31 - 1
const BODY_BYTES_MAX = 64 * 1024
const NAME_SERVERS_MAX = 64
const ADDRESS = /^(?:\[[\da-f:.]+\]|[\w.-]{1,253}):(\d{1,5})$/i

export interface FetchOptions {
  /** Covers the whole request, including the DNS lookup and the body. */
  readonly timeoutMs?: number | undefined
  readonly signal?: AbortSignal
}

/**
 * Requests the list of NameServers from an address server. The list is the first line of a 200 response, and is accepted
 * whole or not at all. Rejects with NAMESRV_LOOKUP_FAILED.
 */
export async function fetchNameServers(url: string, options: FetchOptions = {}): Promise<string[]> {
  const { timeoutMs = TIMEOUT_MS } = options
  const timeout = AbortSignal.timeout(Math.min(Math.ceil(timeoutMs), TIMEOUT_MAX_MS))
  const signal = options.signal === undefined ? timeout : AbortSignal.any([timeout, options.signal])
  try {
    return parseList(await download(url, signal))
  } catch (cause) {
    const reason = timeout.aborted ? `no complete response in ${timeoutMs} ms` : reasonOf(cause)
    const message = `cannot fetch the NameServers from ${url}: ${reason}`
    throw new ApogeeError(LOOKUP_FAILED, message, { cause })
  }
}

/** Does not use `fetch`, which would add a second HTTP client and its WebAssembly parser to a server's memory. */
async function download(url: string, signal: AbortSignal): Promise<string> {
  const { get } = url.startsWith('https:') ? await import('node:https') : await import('node:http')
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get(url, { agent: false, signal }, resolve).on('error', reject)
  })
  if (response.statusCode !== 200) {
    response.destroy()
    const note = response.headers.location === undefined ? '' : '; redirects are not followed'
    throw new Error(`the HTTP status is ${response.statusCode}${note}`)
  }
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length
    if (bytes > BODY_BYTES_MAX) throw new Error(`the response exceeds ${BODY_BYTES_MAX} bytes`)
    chunks.push(chunk)
  }
  // Without a declared length, an aborted body ends like a complete one.
  signal.throwIfAborted()
  return Buffer.concat(chunks).toString()
}

function parseList(body: string): string[] {
  const [line = ''] = body.trim().split(/[\r\n]/, 1)
  const entries = line.split(/[;,]/).map((entry) => entry.trim())
  const addresses = [...new Set(entries)].filter((entry) => entry !== '')
  if (addresses.length === 0) throw new Error('the response lists no NameServer')
  const invalid = addresses.find((entry) => !isAddress(entry))
  if (invalid !== undefined) {
    throw new Error(`${JSON.stringify(invalid.slice(0, 60))} is not a valid address (host:port)`)
  }
  if (addresses.length > NAME_SERVERS_MAX) {
    throw new Error(`the response lists more than ${NAME_SERVERS_MAX} NameServers`)
  }
  return addresses
}

function isAddress(entry: string): boolean {
  const port = Number(ADDRESS.exec(entry)?.[1])
  return port >= 1 && port <= 65_535
}

/** A failure to connect to each of a name's addresses has only a code. */
function reasonOf(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException
  return message === '' ? String(code) : message
}

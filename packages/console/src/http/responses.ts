// Turns results, errors and files into responses.

import { hash } from 'node:crypto'
import { constants, crc32, deflateRawSync, gzipSync } from 'node:zlib'
import { type AdminError, AdminErrorCode } from '@apogee/admin'
import type { Steps } from '@apogee/base'
import {
  COMMON_HEADERS,
  type ConsoleRequest,
  type ConsoleResponse,
  type Failure,
  JSON_TYPE,
} from './exchange.ts'

const GZIP_FROM_BYTES = 1024
const GZIP_HEADER = Buffer.from([0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff])
const PIECE_ROWS = 1000

const TYPES: Readonly<Record<string, string>> = {
  html: 'text/html; charset=utf-8',
  js: 'text/javascript; charset=utf-8',
  css: 'text/css; charset=utf-8',
  svg: 'image/svg+xml',
  txt: 'text/plain; charset=utf-8',
  json: JSON_TYPE,
}

const STATUSES: Partial<Record<AdminErrorCode, number>> = {
  [AdminErrorCode.USAGE]: 400,
  [AdminErrorCode.NO_PERMISSION]: 403,
  [AdminErrorCode.NOT_SUPPORTED]: 501,
  [AdminErrorCode.ANSWER_INVALID]: 502,
  [AdminErrorCode.BROKER_UNREACHABLE]: 502,
  [AdminErrorCode.NAMESRV_UNREACHABLE]: 502,
  [AdminErrorCode.BUSY]: 503,
}

export function failureOf({ code, hint, message }: AdminError): Failure {
  return {
    status: STATUSES[code] ?? (code.endsWith('_NOT_FOUND') ? 404 : 409),
    code,
    message,
    hint,
  }
}

export function jsonResponse(
  request: ConsoleRequest,
  value: unknown,
  headers: Readonly<Record<string, string>> = {},
): ConsoleResponse {
  return encoded(request, jsonOf(value), { 'content-type': JSON_TYPE, ...headers })
}

/**
 * Like `jsonResponse`, in steps if the value has a long list of `results`. A list of 100,000 groups takes seconds, and
 * servers whose responses wait that long are taken for hung.
 */
export function* listResponse(
  request: ConsoleRequest,
  value: object,
  own: Readonly<Record<string, string>>,
): Steps<ConsoleResponse> {
  const { results, ...rest } = value as { results?: unknown }
  if (!Array.isArray(results) || results.length <= PIECE_ROWS)
    return jsonResponse(request, value, own)
  const pieces = [Buffer.from('{"results":[')]
  for (let at = 0; at < results.length; at += PIECE_ROWS) {
    const rows = jsonOf(results.slice(at, at + PIECE_ROWS)).slice(1, -1)
    pieces.push(Buffer.from(at === 0 ? rows : `,${rows}`))
    yield
  }
  const others = jsonOf(rest).slice(1)
  pieces.push(Buffer.from(others === '}' ? ']}' : `],${others}`))
  const headers = { ...COMMON_HEADERS, 'content-type': JSON_TYPE, ...own, vary: 'accept-encoding' }
  if (!takesGzip(request)) return { status: 200, headers, body: Buffer.concat(pieces) }
  const body = yield* gzipSteps(pieces)
  return { status: 200, headers: { ...headers, 'content-encoding': 'gzip' }, body }
}

/** Compresses each piece to blocks that end on a byte, and joins them to one gzip member (RFC 1952). */
function* gzipSteps(pieces: readonly Buffer[]): Steps<Buffer> {
  const parts: Buffer[] = [GZIP_HEADER]
  let checksum = 0
  let size = 0
  for (const [at, piece] of pieces.entries()) {
    const finishFlush = at === pieces.length - 1 ? constants.Z_FINISH : constants.Z_SYNC_FLUSH
    parts.push(deflateRawSync(piece, { finishFlush }))
    checksum = crc32(piece, checksum)
    size += piece.length
    yield
  }
  const trailer = Buffer.alloc(8)
  trailer.writeUInt32LE(checksum, 0)
  trailer.writeUInt32LE(size, 4)
  return Buffer.concat([...parts, trailer])
}

/** Returns one line of JSON for each value. The last line is an error if the values end with one. */
export function linesResponse(
  values: AsyncIterable<unknown>,
  describe: (error: unknown) => Failure,
): ConsoleResponse {
  async function* lines(): AsyncGenerator<Uint8Array> {
    try {
      for await (const value of values) yield Buffer.from(`${jsonOf(value)}\n`)
    } catch (cause) {
      const { status: _, ...error } = describe(cause)
      yield Buffer.from(`${jsonOf({ error })}\n`)
    }
  }
  // nginx would otherwise collect the lines.
  const headers = { 'content-type': 'application/x-ndjson', 'x-accel-buffering': 'no' }
  return { status: 200, headers: { ...COMMON_HEADERS, ...headers }, body: lines() }
}

/** Browsers ask for a file at each load whether it has changed, so that an upgrade shows at once. */
export function fileResponse(request: ConsoleRequest, name: string, text: string): ConsoleResponse {
  const etag = `W/"${hash('sha256', text, 'base64url')}"`
  const headers = { etag, 'cache-control': 'no-cache' }
  if (request.headers['if-none-match'] === etag) {
    return { status: 304, headers: { ...COMMON_HEADERS, ...headers }, body: new Uint8Array(0) }
  }
  return encoded(request, text, { ...headers, 'content-type': TYPES[name.split('.').at(-1)!]! })
}

function encoded(
  request: ConsoleRequest,
  text: string,
  own: Record<string, string>,
): ConsoleResponse {
  const headers = { ...COMMON_HEADERS, ...own, vary: 'accept-encoding' }
  if (text.length < GZIP_FROM_BYTES || !takesGzip(request))
    return { status: 200, headers, body: Buffer.from(text) }
  return { status: 200, headers: { ...headers, 'content-encoding': 'gzip' }, body: gzipSync(text) }
}

export function takesGzip({ headers }: ConsoleRequest): boolean {
  return /\bgzip\b(?! *; *q=0(?:\.0*)? *(?:,|$))/.test(headers['accept-encoding'] ?? '')
}

function jsonOf(value: unknown): string {
  return JSON.stringify(value, (_, one: unknown) =>
    one instanceof Map ? Object.fromEntries(one) : one,
  )
}

// The requests of `apogee embed`, as docs/reference/embed.md describes them.
import { ApogeeError } from '@apogee/base'
import type {
  BrokerKeys,
  ClusterMode,
  ClusterTopicOptions,
} from '../../embedded/options/cluster-options.ts'

export const PROTOCOL_VERSION = 1
/** A year. An advance takes real time, and cannot be cancelled. */
const ADVANCE_MAX_MS = 365 * 86_400_000

export interface StartRequest {
  op: 'start'
  version: number
  mode?: ClusterMode
  brokers?: number
  slaves?: number
  nameservers?: number
  time?: 'real' | 'virtual'
  topics?: string[]
  config?: BrokerKeys
}

export type Request =
  | StartRequest
  | { op: 'status' }
  | ({ op: 'createTopic'; topic: string } & Pick<ClusterTopicOptions, 'queues' | 'type'>)
  | { op: 'advance'; ms: number }
  | { op: 'messages'; topic: string }
  | { op: 'kill' | 'restart'; node: string }

interface Field {
  readonly expected: string
  readonly accepts: (value: unknown) => boolean
  readonly isRequired?: boolean
}

const TEXT: Field = { expected: 'a string', accepts: (value) => typeof value === 'string' }
const INTEGER: Field = { expected: 'an integer', accepts: Number.isSafeInteger }
const TEXTS: Field = {
  expected: 'an array of strings',
  accepts: (value) => Array.isArray(value) && value.every(TEXT.accepts),
}
const SETTINGS: Field = {
  expected: 'an object of strings, numbers and booleans',
  accepts: (value) =>
    isObject(value) && Object.values(value).every((one) => typeof one !== 'object'),
}
const DURATION: Field = {
  expected: `an integer from 0 to ${ADVANCE_MAX_MS}`,
  accepts: (value) =>
    INTEGER.accepts(value) && Number(value) >= 0 && Number(value) <= ADVANCE_MAX_MS,
}

const FIELDS: Readonly<Record<Request['op'], Readonly<Record<string, Field>>>> = {
  start: {
    version: required(INTEGER),
    mode: TEXT,
    brokers: INTEGER,
    slaves: INTEGER,
    nameservers: INTEGER,
    time: TEXT,
    topics: TEXTS,
    config: SETTINGS,
  },
  status: {},
  createTopic: { topic: required(TEXT), queues: INTEGER, type: TEXT },
  advance: { ms: required(DURATION) },
  messages: { topic: required(TEXT) },
  kill: { node: required(TEXT) },
  restart: { node: required(TEXT) },
}

/** Throws EMBED_REQUEST_INVALID or EMBED_VERSION_UNSUPPORTED. */
export function parseRequest(line: string): Request {
  const request = parseObject(line)
  const { op, ...given } = request
  if (typeof op !== 'string' || !Object.hasOwn(FIELDS, op))
    throw invalidRequest(`op must be one of ${Object.keys(FIELDS).join(', ')}`)
  // A later version can have other fields, so this error comes first.
  const { version } = given
  if (op === 'start' && typeof version === 'number' && version !== PROTOCOL_VERSION) {
    const text = `this server supports protocol version ${PROTOCOL_VERSION}, not ${version}`
    throw new ApogeeError('EMBED_VERSION_UNSUPPORTED', text)
  }
  const fields = FIELDS[op as Request['op']]
  const unknown = Object.keys(given).find((name) => !Object.hasOwn(fields, name))
  if (unknown !== undefined) {
    const known = ['op', ...Object.keys(fields)].join(', ')
    throw invalidRequest(`${op}: unknown field ${unknown}; the fields are ${known}`)
  }
  for (const [name, { accepts, expected, isRequired }] of Object.entries(fields)) {
    const isValid = name in given ? accepts(given[name]) : isRequired !== true
    if (!isValid) throw invalidRequest(`${op}: ${name} must be ${expected}`)
  }
  return request as Request
}

export function invalidRequest(text: string): ApogeeError {
  return new ApogeeError('EMBED_REQUEST_INVALID', text)
}

function parseObject(line: string): Record<string, unknown> {
  let value: unknown
  try {
    // trim() also removes the byte order mark that .NET and PowerShell write.
    value = JSON.parse(line.trim())
  } catch (error) {
    throw invalidRequest(`the line is not JSON: ${(error as Error).message}`)
  }
  if (!isObject(value)) throw invalidRequest('a request must be a JSON object')
  return value
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function required(field: Field): Field {
  return { ...field, isRequired: true }
}

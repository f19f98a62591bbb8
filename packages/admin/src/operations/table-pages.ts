import {
  type BodyCodec,
  DataVersion,
  encodeBody,
  FIRST_PAGE,
  GetAllSubscriptionGroupRequestHeader,
  GetAllSubscriptionGroupResponseHeader,
  GetAllTopicConfigRequestHeader,
  GetAllTopicConfigResponseHeader,
  type HeaderTable,
  NameList,
  NEXT_PAGE_FIELD,
  ONLY_LISTED_FIELD,
  PAGE_FIELD,
  RequestCode,
  ResponseCode,
  type SubscriptionGroupConfig,
  SubscriptionGroupWrapper,
  type TopicConfig,
  TopicConfigAndMappingSerializeWrapper,
} from '@apogee/protocol'
import type { Response } from '@apogee/remoting'
import { AdminError, AdminErrorCode } from '../admin-error.ts'
import {
  type AdminRequest,
  type AdminTransport,
  headerOf,
  invalidAnswer,
} from '../transport/admin-transport.ts'
import { orNull } from './answers.ts'

/** Largest number of pages that are read of one table. No broker has a table with more. */
const PAGES_MAX = 200_000
/** Apache's splitMetadataSize has the same default. */
const PAGE_ROWS = 2000
/** How often a table is read from its first page. */
const ATTEMPTS = 3
/** Longer than for other requests, because a server that does not page sends the whole table. */
const TIMEOUT_MS = 30_000

/** Reads all pages of a response (see PAGE_FIELD). A page without a body is left out. */
export async function readPages<T extends HeaderTable, B>(
  transport: AdminTransport,
  address: string,
  request: AdminRequest<T>,
  codec: BodyCodec<B>,
): Promise<B[]> {
  const ask = (page: string): Promise<Response> =>
    transport.call(address, withField({ timeoutMs: TIMEOUT_MS, ...request }, PAGE_FIELD, page))
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const pages: B[] = []
    let response: Response | null = await ask(FIRST_PAGE)
    for (let count = 0; response !== null; count++) {
      if (count === PAGES_MAX) throw tooManyPages(address)
      const { body, fields }: Response = response
      const next = fields.get(NEXT_PAGE_FIELD)
      // The server prepares the next page while this one is decoded.
      const [following, page]: [Response | null, B | null] = await Promise.all([
        next === undefined ? null : orNull(ask(next), ResponseCode.QUERY_NOT_FOUND),
        body.length === 0 ? null : transport.decode(codec, body, address),
      ])
      if (page !== null) pages.push(page)
      if (next === undefined) return pages
      response = following
    }
  }
  const message = `${address} dropped the listing ${ATTEMPTS} times before its last page`
  throw new AdminError(AdminErrorCode.BUSY, message, { address, retriable: true })
}

/**
 * Joins the consecutive rows that have the same name. A name that returns later was created again during the listing, and
 * replaces its earlier rows.
 */
export function rowsByName<T>(pages: readonly T[][], nameOf: (row: T) => string): Map<string, T[]> {
  const byName = new Map<string, T[]>()
  let run: T[] = []
  for (const row of pages.flat()) {
    if (run.length === 0 || nameOf(run[0]!) !== nameOf(row)) {
      run = []
      byName.set(nameOf(row), run)
    }
    run.push(row)
  }
  return byName
}

export interface Table<T> {
  readonly rows: Map<string, T>
  /** The time of the table's last change, by the broker's clock. */
  readonly changedMs: number
}

export interface TopicListing extends Table<TopicConfig> {
  readonly staticTopics: readonly string[]
}

/** Reads the topics of a broker (GET_ALL_TOPIC_CONFIG). With `names`, other topics may be missing. */
export async function topicTable(
  transport: AdminTransport,
  address: string,
  names?: readonly string[],
): Promise<Map<string, TopicConfig>> {
  return (await topicListing(transport, address, names)).rows
}

export async function topicListing(
  transport: AdminTransport,
  address: string,
  names?: readonly string[],
): Promise<TopicListing> {
  const staticTopics = new Set<string>()
  const table = await readTable(address, async (page) => {
    const request = {
      code: RequestCode.GET_ALL_TOPIC_CONFIG,
      header: GetAllTopicConfigRequestHeader,
      values: page
        ? { topicSeq: page.first, maxTopicNum: PAGE_ROWS, dataVersion: page.version }
        : {},
    }
    const response = await transport.call(address, onlyListed(request, names))
    const body = await transport.decode(
      TopicConfigAndMappingSerializeWrapper,
      response.body,
      address,
    )
    for (const topic of body.topicQueueMappingDetailMap.keys()) staticTopics.add(topic)
    const total = headerOf(GetAllTopicConfigResponseHeader, response, address).totalTopicNum
    return { rows: body.topicConfigTable, total, version: body.dataVersion }
  })
  return { ...table, staticTopics: [...staticTopics] }
}

/** Like `topicTable`, for groups (GET_ALL_SUBSCRIPTIONGROUP_CONFIG). */
export async function groupTable(
  transport: AdminTransport,
  address: string,
  names?: readonly string[],
): Promise<Map<string, SubscriptionGroupConfig>> {
  return (await groupListing(transport, address, names)).rows
}

export function groupListing(
  transport: AdminTransport,
  address: string,
  names?: readonly string[],
): Promise<Table<SubscriptionGroupConfig>> {
  return readTable(address, async (page) => {
    const request = {
      code: RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG,
      header: GetAllSubscriptionGroupRequestHeader,
      values: page
        ? { groupSeq: page.first, maxGroupNum: PAGE_ROWS, dataVersion: page.version }
        : {},
    }
    const response = await transport.call(address, onlyListed(request, names))
    const body = await transport.decode(SubscriptionGroupWrapper, response.body, address)
    const total = headerOf(GetAllSubscriptionGroupResponseHeader, response, address).totalGroupNum
    return { rows: body.subscriptionGroupTable, total, version: body.dataVersion }
  })
}

interface TablePage<T> {
  readonly rows: Map<string, T>
  /** Number of rows in all pages; null from brokers that do not split tables. */
  readonly total: number | null
  readonly version: DataVersion
}

/** Null asks for the whole table. */
type AskPage<T> = (page: { first: number; version: string | null } | null) => Promise<TablePage<T>>

/**
 * Reads a table with Apache's paging. Apache's brokers and earlier versions start again with the first page whenever the
 * table changes. If that keeps happening, they are asked for the whole table.
 */
async function readTable<T>(address: string, ask: AskPage<T>): Promise<Table<T>> {
  const rows = new Map<string, T>()
  let version: string | null = null
  let first = 0
  let attempts = 0
  for (let count = 0; count < PAGES_MAX; count++) {
    const page = await ask({ first, version })
    const current = encodeBody(DataVersion, page.version).toString()
    if (current !== version) {
      attempts++
      rows.clear()
      first = 0
      version = current
    }
    for (const [name, row] of page.rows) rows.set(name, row)
    first += page.rows.size
    if (page.total === null || rows.size >= page.total)
      return { rows, changedMs: page.version.timestamp }
    if (attempts > ATTEMPTS || page.rows.size === 0 || first > rows.size) {
      const whole = await ask(null)
      return { rows: whole.rows, changedMs: whole.version.timestamp }
    }
  }
  throw tooManyPages(address)
}

function onlyListed<T extends HeaderTable>(
  request: AdminRequest<T>,
  names: readonly string[] | undefined,
): AdminRequest<HeaderTable> {
  const isFew = names !== undefined && names.length <= PAGE_ROWS
  const body = isFew ? { body: encodeBody(NameList, [...names]) } : {}
  const whole = { ...request, ...body, timeoutMs: TIMEOUT_MS }
  return withField(whole, ONLY_LISTED_FIELD, isFew ? 'true' : null)
}

function withField<T extends HeaderTable>(
  request: AdminRequest<T>,
  name: string,
  value: string | null,
): AdminRequest<HeaderTable> {
  const header: HeaderTable = { ...request.header, [name]: 'string?' }
  return { ...request, header, values: { ...request.values, [name]: value } }
}

function tooManyPages(address: string): AdminError {
  return invalidAnswer(address, `a table has more than ${PAGES_MAX} pages`)
}

import { ApogeeError, type Decoded, insert, isMalformed, type Steps } from '@apogee/base'
import { type Clock, inSlices } from '@apogee/env'
import {
  ConsumerOffsetSerializeWrapper,
  type DataVersion,
  DELETION_RECORDS_FIELD,
  DelayOffsetSerializeWrapper,
  decodeBodySteps,
  FIRST_PAGE,
  MessageRequestModeSerializeWrapper,
  NEXT_PAGE_FIELD,
  PAGE_FIELD,
  RequestCode,
  ResponseCode,
  type SubscriptionGroupConfig,
  SubscriptionGroupWrapper,
  type TopicConfig,
  TopicConfigAndMappingSerializeWrapper,
  TopicStatsTable,
} from '@apogee/protocol'
import type { RemotingClient, Response } from '@apogee/remoting'
import type { GroupDeletion } from '../../subscription/deleted-groups.ts'
import { decodeCheckpoint, type TimerCheckpoint } from '../../timer/timer-checkpoint.ts'
import { DELETED_SINCE_FIELD, deletionsOf } from '../../topic/topic-deletions.ts'
import {
  KNOWN_VERSION_FIELD,
  LOG_END_FIELD,
  TABLE_VERSION_FIELD,
  TIMER_PROGRESS_FIELD,
} from '../../versions/table-version.ts'
import { type DeletionRecords, decodeDeletionRecords } from '../deletion-records.ts'

/** A master that does not answer a small request within this time counts as gone. */
const TIMEOUT_MS = 3000
/** Timeout for a table that a master may send in one response, whatever its size. */
const TABLE_TIMEOUT_MS = 10_000
/** Matches no table. An empty field would be dropped from a signed request, and the master would respond like Apache's. */
const NO_VERSION = 'none'
/** Rows in one page; Apache's splitMetadataSize is the same. */
const PAGE_ROWS = 2000
/** How often the slave tries to fetch a table that keeps changing between its pages. */
const PAGE_ATTEMPTS = 3
/** Limit of decoded values in one response: far more than the rows that fit into a frame. */
const LIMITS = { valuesMax: 5_000_000 } as const

type Forbidden = ReadonlyMap<string, ReadonlyMap<string, number>>

/** A complete table of the master. */
export interface FetchedTable<T> {
  readonly rows: ReadonlyMap<string, T>
  readonly version: DataVersion
  /** For groups: the forbidden bits by group and topic. Empty for topics. */
  readonly forbidden: Forbidden
  /** The end of the master's log when it answered; null for Apache's masters, which do not tell it. */
  readonly logEnd: number | null
  /**
   * For topics: those that were deleted and made again since the last fetch, with the end of the master's log at the
   * deletion. Empty for groups, and from masters that do not tell it.
   */
  readonly deletions: ReadonlyMap<string, number>
}

/** Offsets or progress, and the end of the master's log at that moment; null for Apache's masters, which do not tell it. */
export interface FetchedProgress<T> {
  readonly table: T
  readonly logEnd: number | null
}

/** The progress of timer messages. Both are null when the master has no timers, or does not use them. */
export interface FetchedTimers {
  /** In the form of TimerProgress; null from Apache's masters. */
  readonly text: string | null
  readonly checkpoint: TimerCheckpoint | null
}

interface Page<T> {
  readonly rows: ReadonlyMap<string, T>
  readonly version: DataVersion
  readonly forbidden: Forbidden
}

/** Describes the requests for a table that arrives in pages. */
interface PagedTable<T> {
  readonly code: number
  readonly seqField: string
  readonly maxField: string
  readonly totalField: string
  readonly decode: (body: Buffer) => Steps<Decoded<Page<T>>>
}

const NONE: Forbidden = new Map()

const TOPICS: PagedTable<TopicConfig> = {
  code: RequestCode.GET_ALL_TOPIC_CONFIG,
  seqField: 'topicSeq',
  maxField: 'maxTopicNum',
  totalField: 'totalTopicNum',
  *decode(body) {
    const wrapper = yield* decodeBodySteps(TopicConfigAndMappingSerializeWrapper, body, LIMITS)
    if (isMalformed(wrapper)) return wrapper
    const { dataVersion: version, topicConfigTable: rows } = wrapper
    return { rows, version, forbidden: NONE }
  },
}

const GROUPS: PagedTable<SubscriptionGroupConfig> = {
  code: RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG,
  seqField: 'groupSeq',
  maxField: 'maxGroupNum',
  totalField: 'totalGroupNum',
  *decode(body) {
    const wrapper = yield* decodeBodySteps(SubscriptionGroupWrapper, body, LIMITS)
    if (isMalformed(wrapper)) return wrapper
    const { dataVersion, forbiddenTable: forbidden, subscriptionGroupTable: rows } = wrapper
    return {
      rows,
      version: dataVersion ?? { stateVersion: 0, timestamp: 0, counter: 0 },
      forbidden,
    }
  },
}

/**
 * Fetches the tables of one master, one request at a time. Every method rejects with the codes of RemotingClient.invoke and
 * of `decodeBody`, with MASTER_REFUSED or with MASTER_TABLE_CHANGING. Java: BrokerOuterAPI.getAllTopicConfig and the like.
 */
export class MasterTables {
  readonly address: string
  /** Whether the master runs Apogee: only then do its responses name table versions. */
  isApogee = false
  /** Time spent on decoding responses and taking them over, ms. SlaveSynchronize resets it before each round. */
  busyMs = 0
  /** The end of the master's log when it sent its topics last; 0 before that. */
  topicsEnd = 0
  private offsetVersion = ''
  private delayVersion = ''
  private timerVersion = ''
  private modeVersion = ''
  private deletionVersion = ''
  /** The end of the master's log when it sent its deletion records last; 0 before that. */
  private deletionsEnd = 0
  private readonly client: Pick<RemotingClient, 'invoke'>
  private readonly clock: Clock
  private readonly isOver: () => boolean

  constructor(
    address: string,
    deps: { client: Pick<RemotingClient, 'invoke'>; clock: Clock; isOver?: () => boolean },
  ) {
    this.isOver = deps.isOver ?? (() => false)
    this.address = address
    this.client = deps.client
    this.clock = deps.clock
  }

  /** Fetches all topics; null when the master's table still has the version `known`. */
  async topics(known: string): Promise<FetchedTable<TopicConfig> | null> {
    const fetched = await this.paged(TOPICS, known)
    this.topicsEnd = fetched?.logEnd ?? this.topicsEnd
    return fetched
  }

  /**
   * Fetches the deletions that the master has recorded since the last fetch; null when there are none. Only for a broker
   * that tells its store id: others would send their topics.
   */
  async deletionRecords(): Promise<DeletionRecords | null> {
    const records = { topics: new Map<string, number>(), groups: new Map<string, GroupDeletion>() }
    function* take(body: Buffer): Steps<Decoded<null>> {
      const page = decodeDeletionRecords(body)
      if (isMalformed(page)) return page
      yield* addAll(records.topics, page.topics)
      return yield* addAll(records.groups, page.groups)
    }
    const from = new Map([[DELETION_RECORDS_FIELD, String(this.deletionsEnd)]])
    const ends = await this.listing(
      RequestCode.GET_ALL_TOPIC_CONFIG,
      this.deletionVersion,
      take,
      from,
    )
    if (ends === null) return null
    this.deletionVersion = ends.first.fields.get(TABLE_VERSION_FIELD) ?? ''
    this.deletionsEnd = logEndOf(ends.first) ?? 0
    return records
  }

  /** Fetches all groups; null when the master's table still has the version `known`. */
  groups(known: string): Promise<FetchedTable<SubscriptionGroupConfig> | null> {
    return this.paged(GROUPS, known)
  }

  /** Fetches all consumer offsets; null when they are unchanged since the last fetch. `force`: fetch them in any case. */
  async offsets(force: boolean): Promise<FetchedProgress<ConsumerOffsetSerializeWrapper> | null> {
    const table: ConsumerOffsetSerializeWrapper = { offsetTable: new Map(), dataVersion: null }
    const known = force ? '' : this.offsetVersion
    const ends = await this.listing(RequestCode.GET_ALL_CONSUMER_OFFSET, known, function* (body) {
      const page = yield* decodeBodySteps(ConsumerOffsetSerializeWrapper, body, LIMITS)
      if (isMalformed(page)) return page
      table.dataVersion ??= page.dataVersion
      return yield* addAll(table.offsetTable, page.offsetTable)
    })
    if (ends === null) return null
    // A change between the pages makes the next call fetch again. No page refers to a message beyond the last one's end.
    this.offsetVersion = ends.first.fields.get(TABLE_VERSION_FIELD) ?? ''
    return { table, logEnd: logEndOf(ends.last) }
  }

  /** Fetches the progress of all delay levels; null when it is unchanged since the last fetch. */
  async delays(): Promise<FetchedProgress<DelayOffsetSerializeWrapper> | null> {
    const known = this.delayVersion
    const fields = new Map([[KNOWN_VERSION_FIELD, known]])
    const response = await this.ask(RequestCode.GET_ALL_DELAY_OFFSET, fields, TIMEOUT_MS)
    if (isUnchanged(response, known)) return null
    const table = await this.read(decodeBodySteps(DelayOffsetSerializeWrapper, response.body))
    this.delayVersion = response.fields.get(TABLE_VERSION_FIELD) ?? ''
    return { table, logEnd: logEndOf(response) }
  }

  /** Fetches the progress of timer messages; null when it is unchanged since the last fetch. */
  async timers(): Promise<FetchedProgress<FetchedTimers> | null> {
    const known = this.timerVersion
    const fields = new Map([[KNOWN_VERSION_FIELD, known]])
    const response = await this.askIfKnown(RequestCode.GET_TIMER_CHECK_POINT, fields)
    if (response === null) return { table: { text: null, checkpoint: null }, logEnd: null }
    if (isUnchanged(response, known)) return null
    this.timerVersion = response.fields.get(TABLE_VERSION_FIELD) ?? ''
    const text = response.fields.get(TIMER_PROGRESS_FIELD) ?? null
    const table = { text, checkpoint: decodeCheckpoint(response.body) }
    return { table, logEnd: logEndOf(response) }
  }

  /** Fetches how groups receive messages; null when that is unchanged since the last fetch, or the master does not know. */
  async modes(): Promise<MessageRequestModeSerializeWrapper | null> {
    const modes: MessageRequestModeSerializeWrapper['messageRequestModeMap'] = new Map()
    // Masters before 5.0, and earlier versions of Apogee, do not have this request.
    const ends = await unlessRefused(
      this.listing(RequestCode.GET_ALL_MESSAGE_REQUEST_MODE, this.modeVersion, function* (body) {
        const page = yield* decodeBodySteps(MessageRequestModeSerializeWrapper, body, LIMITS)
        if (isMalformed(page)) return page
        for (const [topic, byGroup] of page.messageRequestModeMap) {
          yield* addAll(modes.get(topic) ?? insert(modes, topic, new Map()), byGroup)
        }
        return null
      }),
    )
    if (ends === null) return null
    this.modeVersion = ends.first.fields.get(TABLE_VERSION_FIELD) ?? ''
    return { messageRequestModeMap: modes }
  }

  /** Makes the next call of `modes` fetch the table even if it has not changed. */
  forgetModes(): void {
    this.modeVersion = ''
  }

  /** Fetches where the queues of a topic begin and end; null when the master does not have the topic. */
  async stats(topic: string): Promise<TopicStatsTable | null> {
    const fields = new Map([['topic', topic]])
    const response = await this.askIfKnown(RequestCode.GET_TOPIC_STATS_INFO, fields)
    return response && this.read(decodeBodySteps(TopicStatsTable, response.body, LIMITS))
  }

  /**
   * Runs `steps`, which decode or take over fetched data, in slices, and adds their duration to `busyMs`. Rejects with
   * MASTER_SESSION_ENDED instead of running a step after the end of the session.
   */
  busy<T>(steps: Steps<T>): Promise<T> {
    return inSlices(this.clock, this.timed(steps))
  }

  private *timed<T>(steps: Steps<T>): Steps<T> {
    for (;;) {
      if (this.isOver())
        throw new ApogeeError('MASTER_SESSION_ENDED', 'the session with the master has ended')
      const startedMs = this.clock.monotonicMs()
      const step = steps.next()
      this.busyMs += this.clock.monotonicMs() - startedMs
      if (step.done === true) return step.value
      yield
    }
  }

  private async paged<T>(spec: PagedTable<T>, known: string): Promise<FetchedTable<T> | null> {
    for (let attempt = 0; attempt < PAGE_ATTEMPTS; attempt++) {
      const found = await this.collect(spec, known)
      if (found !== 'changed') return found
    }
    const message = `the table of request code ${spec.code} changed ${PAGE_ATTEMPTS} times while it was fetched`
    throw new ApogeeError('MASTER_TABLE_CHANGING', message)
  }

  private async collect<T>(
    spec: PagedTable<T>,
    known: string,
  ): Promise<FetchedTable<T> | null | 'changed'> {
    const rows = new Map<string, T>()
    const forbidden = new Map<string, ReadonlyMap<string, number>>()
    let first: Page<T> | null = null
    let deletions: ReadonlyMap<string, number> = new Map()
    for (;;) {
      const fields = pageFields(spec, rows.size, first?.version ?? null, known)
      const isFirstOfTopics = first === null && spec.code === TOPICS.code
      if (isFirstOfTopics) fields.set(DELETED_SINCE_FIELD, String(this.topicsEnd))
      const response = await this.ask(spec.code, fields, TIMEOUT_MS)
      if (isFirstOfTopics) deletions = deletionsOf(response.fields)
      if (first === null && isUnchanged(response, known)) return null
      const page = await this.read(spec.decode(response.body))
      if (first !== null && jsonOf(first.version) !== jsonOf(page.version)) return 'changed'
      first ??= page
      const before = rows.size
      await this.busy(addAll(rows, page.rows))
      for (const [name, bits] of page.forbidden) forbidden.set(name, bits)
      const total = response.fields.get(spec.totalField)
      // Masters before 5.x send the whole table at once, without its size.
      if (total === undefined || rows.size >= Number(total)) {
        return { rows, version: page.version, forbidden, logEnd: logEndOf(response), deletions }
      }
      // Rows are missing, but this page had no new one. Start over: the caller would take half a table for the whole one.
      if (rows.size === before) return 'changed'
    }
  }

  /**
   * Passes each page of a table (see PAGE_FIELD) to `take`, and returns the first and the last response. Null: the master's
   * table still has the version `known`.
   */
  private async listing(
    code: number,
    known: string,
    take: (body: Buffer) => Steps<Decoded<null>>,
    more: ReadonlyMap<string, string> = new Map(),
  ): Promise<{ first: Response; last: Response } | null> {
    const timeoutMs = code === RequestCode.GET_ALL_CONSUMER_OFFSET ? TABLE_TIMEOUT_MS : TIMEOUT_MS
    const ask = (version: string, page: string): Promise<Response> =>
      this.ask(
        code,
        new Map([...more, [KNOWN_VERSION_FIELD, version], [PAGE_FIELD, page]]),
        timeoutMs,
      )
    const first = await ask(known, FIRST_PAGE)
    if (isUnchanged(first, known)) return null
    for (let last = first; ; ) {
      await this.read(take(last.body))
      const next = last.fields.get(NEXT_PAGE_FIELD)
      if (next === undefined) return { first, last }
      last = await ask('', next)
    }
  }

  private askIfKnown(code: number, fields: Map<string, string>): Promise<Response | null> {
    return unlessRefused(this.ask(code, fields, TIMEOUT_MS))
  }

  private async ask(
    code: number,
    fields: Map<string, string>,
    timeoutMs: number,
  ): Promise<Response> {
    if (fields.get(KNOWN_VERSION_FIELD) === '') fields.set(KNOWN_VERSION_FIELD, NO_VERSION)
    const response = await this.client.invoke(this.address, { code, fields }, timeoutMs)
    if (response.code !== ResponseCode.SUCCESS) {
      const message = `request code ${code} failed with response code ${response.code}: ${response.remark ?? ''}`
      throw new ApogeeError('MASTER_REFUSED', message)
    }
    if (fields.has(KNOWN_VERSION_FIELD)) this.isApogee = response.fields.has(TABLE_VERSION_FIELD)
    return response
  }

  private async read<T>(steps: Steps<Decoded<T>>): Promise<T> {
    return valid(await this.busy(steps))
  }
}

/**
 * Returns the fields that request the page from row `from` on. All pages after the first name the version of the first one;
 * a master whose table has another version by now starts again at its first row.
 */
function pageFields<T>(
  { maxField, seqField }: PagedTable<T>,
  from: number,
  version: DataVersion | null,
  known: string,
): Map<string, string> {
  const fields = new Map([
    [seqField, String(from)],
    [maxField, String(PAGE_ROWS)],
    [KNOWN_VERSION_FIELD, version === null ? known : ''],
  ])
  if (version !== null) fields.set('dataVersion', jsonOf(version))
  return fields
}

/** Resolves to null when the master refuses the request, as versions do that do not know it. */
async function unlessRefused<T>(request: Promise<T>): Promise<T | null> {
  try {
    return await request
  } catch (error) {
    if ((error as ApogeeError).code === 'MASTER_REFUSED') return null
    throw error
  }
}

function valid<T>(value: Decoded<T>): T {
  if (isMalformed(value)) throw new ApogeeError(value.code, value.detail)
  return value
}

function* addAll<K, V>(into: Map<K, V>, entries: ReadonlyMap<K, V>): Steps<null> {
  for (const [key, value] of entries) {
    into.set(key, value)
    yield
  }
  return null
}

function logEndOf({ fields }: Response): number | null {
  const logEnd = fields.get(LOG_END_FIELD)
  return logEnd === undefined ? null : Number(logEnd)
}

function isUnchanged(response: Response, known: string): boolean {
  return known !== '' && response.fields.get(TABLE_VERSION_FIELD) === known
}

/** Formats a version as Java does, with the members in the order of their names. */
function jsonOf({ counter, stateVersion, timestamp }: DataVersion): string {
  return `{"counter":${counter},"stateVersion":${stateVersion},"timestamp":${timestamp}}`
}

import { type Decoded, isMalformed, type LimitedLog, Malformed } from '@apogee/base'
import { type Clock, IdleCache } from '@apogee/env'
import {
  type buildSubscription,
  compileSql,
  ExpressionType,
  inspectRecord,
  isTagType,
  PropertyBytesLookup,
  RECORD_OK,
  RecordView,
  type SqlFilter,
  TagFilter,
} from '@apogee/protocol'
import type { MessageFilter } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'

/** The fields of a subscription, as a heartbeat contains them and as `buildSubscription` makes them from an expression. */
export type SubscriptionFields = Exclude<ReturnType<typeof buildSubscription>, Malformed>

/** Matches by the hash of the message's tag, which is in the queue entry. */
class TagMessageFilter implements MessageFilter {
  readonly needsRecord = false
  private readonly tags: TagFilter

  constructor(tags: TagFilter) {
    this.tags = tags
  }

  matchesTags(tagsCode: number): boolean {
    // Compare the low 32 bits, as Java's Long.intValue does: entries of the schedule topic contain times instead of hashes.
    return this.tags.matches(tagsCode | 0)
  }

  matchesRecord(): boolean {
    return true
  }
}

/** Matches by the message's properties, which are in its record. */
class SqlMessageFilter implements MessageFilter {
  readonly needsRecord = true
  private readonly sql: SqlFilter
  private readonly view: RecordView
  private readonly lookup: PropertyBytesLookup

  constructor(sql: SqlFilter, view: RecordView, lookup: PropertyBytesLookup) {
    this.sql = sql
    this.view = view
    this.lookup = lookup
  }

  matchesTags(): boolean {
    return true
  }

  matchesRecord(buffer: Uint8Array, at: number, size: number): boolean {
    const { view, lookup } = this
    if (inspectRecord(buffer, at, at + size, view) !== RECORD_OK) return false
    lookup.reset(buffer, view.propertiesStart, view.propertiesEnd)
    return this.sql.matches(lookup)
  }
}

/**
 * Compiles the filters of subscriptions. Recently used expressions are shared, up to filterCacheMax; beyond that the
 * oldest is dropped. An expression has at most filterExpressionSizeMax characters. Java: FilterFactory,
 * ConsumerFilterManager.
 */
export class FilterCompiler {
  private readonly config: BrokerConfig
  private readonly log: LimitedLog | null
  private readonly compiled: IdleCache<string, MessageFilter>
  private readonly view = new RecordView()
  private readonly lookup = new PropertyBytesLookup()

  constructor(config: BrokerConfig, clock: Clock, log: LimitedLog | null = null) {
    this.log = log
    this.config = config
    this.compiled = new IdleCache(clock, () => config.values.filterCacheMax)
  }

  /** The filter of a subscription; `null` = every message passes. Errors: SUBSCRIPTION_TYPE_UNKNOWN, SQL_…. */
  filterOf(data: SubscriptionFields): Decoded<MessageFilter | null> {
    if (isTagType(data.expressionType)) {
      const tags = new TagFilter(data)
      return tags.matchesAll ? null : new TagMessageFilter(tags)
    }
    if (data.expressionType !== ExpressionType.SQL92) {
      const type = JSON.stringify(data.expressionType.slice(0, 40))
      return new Malformed('SUBSCRIPTION_TYPE_UNKNOWN', `unsupported filter type ${type}`)
    }
    return this.sqlFilter(data.subString)
  }

  private sqlFilter(expression: string): Decoded<MessageFilter> {
    const known = this.compiled.get(expression)
    if (known !== undefined) return known
    const { filterExpressionSizeMax } = this.config.values
    const sql = compileSql(expression, { maxLength: filterExpressionSizeMax })
    if (isMalformed(sql)) return sql
    if (sql.ignored !== '') {
      this.log?.warn(
        'filter_text_ignored',
        { expression, ignored: sql.ignored },
        'An SQL92 filter has text after the end of its condition; that text has no effect',
      )
    }
    return this.compiled.set(expression, new SqlMessageFilter(sql, this.view, this.lookup))
  }
}

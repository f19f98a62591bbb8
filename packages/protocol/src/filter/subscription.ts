import { type Decoded, javaHash, Malformed } from '@apogee/base'
import type { SubscriptionData } from '../body/heartbeat.ts'
import { compileSql } from './sql/sql-filter.ts'

/** Types of subscription expressions (Java ExpressionType). */
export const ExpressionType = { TAG: 'TAG', SQL92: 'SQL92' } as const

/** Tells whether a subscription is by tags. Clients from before SQL92 send no type, and always mean tags. */
export function isTagType(type: string | null | undefined): boolean {
  return type === null || type === undefined || type === '' || type === ExpressionType.TAG
}

/** The expression for all messages of a topic. */
export const SUB_ALL = '*'

/**
 * Creates a subscription from an expression (Java FilterAPI.build). Without a type the expression contains tags, and an
 * empty one means all messages. SQL92 is not compiled here. Errors: SUBSCRIPTION_EXPRESSION_ILLEGAL,
 * SUBSCRIPTION_TYPE_UNKNOWN.
 */
export function buildSubscription(
  topic: string,
  expression: string | null | undefined,
  type: string | null | undefined,
  subVersion: number,
): Decoded<SubscriptionData> {
  const subString = expression ?? ''
  if (isTagType(type)) return tagSubscription(topic, subString, subVersion)
  if (type !== ExpressionType.SQL92) {
    return new Malformed(
      'SUBSCRIPTION_TYPE_UNKNOWN',
      `unsupported filter type ${JSON.stringify(type?.slice(0, 40))}`,
    )
  }
  if (subString === '') {
    return new Malformed(
      'SUBSCRIPTION_EXPRESSION_ILLEGAL',
      'an SQL92 subscription requires an expression',
    )
  }
  return {
    topic,
    subString,
    tagsSet: [],
    codeSet: [],
    subVersion,
    expressionType: ExpressionType.SQL92,
    classFilterMode: false,
  }
}

/**
 * Returns a client's subscription with everything derived from its expression, because clients fill the other fields
 * differently. A class filter runs outside the broker, which passes all messages. Errors: those of `buildSubscription`.
 */
export function normalizeSubscription(data: SubscriptionData): Decoded<SubscriptionData> {
  if (data.classFilterMode) return tagSubscription(data.topic, SUB_ALL, data.subVersion)
  // Apache's broker ignores the expression of a tag filter, so a client may list only the tags.
  const listed = isTagType(data.expressionType) ? data.tagsSet.join('||') : ''
  const expression = data.subString || listed
  return buildSubscription(data.topic, expression, data.expressionType, data.subVersion)
}

/** Whether a consumer's handler receives a message. Compiles SQL92 at each call, so it is not for the delivery path. */
export function matchesSubscription(
  { expressionType, subString }: Pick<SubscriptionData, 'expressionType' | 'subString'>,
  properties: ReadonlyMap<string, string>,
): boolean {
  if (!isTagType(expressionType)) {
    const sql = compileSql(subString, { maxLength: subString.length })
    return !(sql instanceof Malformed) && sql.matches(properties)
  }
  if (subString === SUB_ALL || subString === '') return true
  return subString.split('||').some((tag) => javaTrim(tag) === properties.get('TAGS'))
}

function tagSubscription(
  topic: string,
  expression: string,
  subVersion: number,
): Decoded<SubscriptionData> {
  const subString = expression === '' ? SUB_ALL : expression
  const tags = new Set(subString === SUB_ALL ? [] : tagsOf(subString, javaTrim))
  if (subString !== SUB_ALL && tags.size === 0) {
    const detail = 'the expression has no tags, only || and spaces; use * for all messages'
    return new Malformed('SUBSCRIPTION_EXPRESSION_ILLEGAL', detail)
  }
  return {
    topic,
    subString,
    tagsSet: [...tags],
    codeSet: [...new Set([...tags].map(javaHash))],
    subVersion,
    expressionType: ExpressionType.TAG,
    classFilterMode: false,
  }
}

/**
 * Trims a string like Java's String.trim, which removes U+0000 to U+0020. JavaScript's trim removes all white space of
 * Unicode.
 */
function javaTrim(text: string): string {
  let start = 0
  let end = text.length
  while (start < end && text.charCodeAt(start) <= 0x20) start++
  while (end > start && text.charCodeAt(end - 1) <= 0x20) end--
  return text.slice(start, end)
}

/** The ways in which clients trim a tag: Java's, Go's and JavaScript's. */
const TRIMS = [javaTrim, spaceTrim, (text: string) => text.trim()]

function spaceTrim(text: string): string {
  let start = 0
  let end = text.length
  while (start < end && text[start] === ' ') start++
  while (end > start && text[end - 1] === ' ') end--
  return text.slice(start, end)
}

function tagsOf(expression: string, trim: (text: string) => string): string[] {
  const parts = expression.split('||').map(trim)
  return parts.filter((tag) => tag !== '')
}

/**
 * Selects messages by the hash of their tag, which the consume queue stores (Java ExpressionMessageFilter). Different
 * tags can have the same hash, so clients compare the text of the tag again.
 *
 * The hashes come from the expression, never from a client's `codeSet`: Go hashes UTF-8 bytes instead of UTF-16 units. A
 * tag passes as any client would trim it, so that the client's own comparison decides.
 */
export class TagFilter {
  private readonly all: boolean
  /** The hash, when the group wants a single tag. Most groups do. */
  private readonly only: number
  private readonly codes: ReadonlySet<number> | null

  constructor({
    expressionType,
    subString,
  }: Pick<SubscriptionData, 'expressionType' | 'subString'>) {
    this.all = subString === SUB_ALL || subString === '' || !isTagType(expressionType)
    const codes = new Set(TRIMS.flatMap((trim) => tagsOf(subString, trim)).map(javaHash))
    const [first = 0] = codes
    this.only = first
    this.codes = codes.size === 1 ? null : codes
  }

  /** True when every message passes, so that callers can skip the check. */
  get matchesAll(): boolean {
    return this.all
  }

  /** Tells whether a message passes. `tagsCode` is the low 32 bits of the tagsCode in the consume queue, signed. */
  matches(tagsCode: number): boolean {
    if (this.all) return true
    return this.codes === null ? tagsCode === this.only : this.codes.has(tagsCode)
  }
}

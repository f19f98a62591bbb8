import { type Decoded, isMalformed, Malformed } from '@apogee/base'
import { unmarked } from '../../message/used-options.ts'
import type {
  BooleanExpression,
  BooleanLiteral,
  ComparisonOperator,
  Expression,
  Literal,
  Negate,
  SqlNumber,
} from './ast.ts'

// Creates the nodes of an expression and checks their operands. RocketMQ refuses these combinations when a client
// subscribes (see the checks in Java's ComparisonExpression), and so does Apogee. `at` is the position in the expression
// that an error names.

const INT_MAX = 0x7fffffff
const LONG_MAX = 0x7fff_ffff_ffff_ffffn

/** Returns an int, or a long when the number does not fit in an int. Errors: SQL_NUMBER_RANGE. */
export function decimalLiteral(text: string, at: number): Decoded<Literal> {
  const digits = /[lL]$/.test(text) ? text.slice(0, -1) : text
  if (digits.length > 19 || BigInt(digits) > LONG_MAX) {
    return new Malformed('SQL_NUMBER_RANGE', `number at position ${at} exceeds 2^63-1`)
  }
  const value = Number(digits)
  const number: SqlNumber =
    value <= INT_MAX
      ? { kind: 'number', type: 'int', value, long: null }
      : { kind: 'number', type: 'long', value, long: BigInt(digits) }
  return { kind: 'literal', value: number }
}

/** Returns a double. Errors: SQL_NUMBER_RANGE. Accepts 0.0, which RocketMQ refuses as too small. */
export function floatingLiteral(text: string, at: number): Decoded<Literal> {
  const value = Number(text)
  if (value === Number.POSITIVE_INFINITY) {
    return new Malformed('SQL_NUMBER_RANGE', `number at position ${at} exceeds the largest double`)
  }
  return { kind: 'literal', value: { kind: 'number', type: 'double', value, long: null } }
}

/** Returns `-operand`. Only numbers can be negated. Properties are text, so the result for them is always unknown. */
export function negate(operand: Expression): Negate {
  const number = operand.kind === 'negate' ? operand.value : numberOf(operand)
  if (number === null) return { kind: 'negate', operand, value: null }
  // Subtract from 0, because an int has no negative zero. A double has one.
  const negative = number.type === 'double' ? -number.value : 0 - number.value
  const long = number.long === null ? null : -number.long
  return { kind: 'negate', operand, value: { ...number, value: negative, long } }
}

/** Tells whether an expression always gives true, false or unknown. */
function isBooleanExpression(expression: Expression): expression is BooleanExpression {
  switch (expression.kind) {
    case 'literal':
      return expression.value === null || typeof expression.value === 'boolean'
    case 'property':
    case 'negate':
      return false
    default:
      return true
  }
}

/** Returns an expression as a condition. Errors: SQL_NOT_A_CONDITION. */
export function asCondition(expression: Expression, at: number): Decoded<BooleanExpression> {
  if (isBooleanExpression(expression)) return expression
  if (expression.kind === 'property') return { kind: 'boolean-cast', operand: expression }
  return new Malformed('SQL_NOT_A_CONDITION', `expected a condition at position ${at}`)
}

/** Returns `left = right`, or `left <> right` with `not`. Errors: SQL_OPERAND. */
export function equal(
  left: Expression,
  right: Expression,
  not: boolean,
  at: number,
): Decoded<BooleanExpression> {
  if (isNull(left) || isNull(right))
    return operand(at, 'use IS NULL or IS NOT NULL to compare with NULL')
  if (isBooleanLiteral(left) && right.kind === 'literal' && !isBooleanLiteral(right)) {
    return operand(at, 'TRUE and FALSE can be compared only with properties')
  }
  const node: BooleanExpression = {
    kind: 'equal',
    left: comparedWith(right, left),
    right: comparedWith(left, right),
  }
  return not ? { kind: 'not', operand: node } : node
}

/** Returns `left IS NULL`, or `left IS NOT NULL` with `not`. */
export function isNullTest(left: Expression, not: boolean): BooleanExpression {
  const node: BooleanExpression = { kind: 'equal', left, right: NULL }
  return not ? { kind: 'not', operand: node } : node
}

const NULL: BooleanLiteral = { kind: 'literal', value: null }

/** Returns a comparison with `<`, `<=`, `>` or `>=`. The operands must be numbers or properties. Errors: SQL_OPERAND. */
export function comparison(
  operator: ComparisonOperator,
  left: Expression,
  right: Expression,
  at: number,
): Decoded<BooleanExpression> {
  if (!hasOrder(left) || !hasOrder(right)) {
    return operand(at, `${operator} requires numbers or properties`)
  }
  return { kind: 'comparison', operator, left, right }
}

/** Returns `value BETWEEN low AND high`, bounds included, or NOT BETWEEN. Errors: SQL_OPERAND, SQL_BETWEEN_BOUNDS. */
export function between(
  value: Expression,
  low: Expression,
  high: Expression,
  not: boolean,
  at: number,
): Decoded<BooleanExpression> {
  const first = comparison(not ? '<' : '>=', value, low, at)
  if (isMalformed(first)) return first
  const second = comparison(not ? '>' : '<=', value, high, at)
  if (isMalformed(second)) return second
  const lowest = numberOf(low)
  const highest = numberOf(high)
  if (!not && lowest !== null && highest !== null && compareNumbers(highest, lowest) < 0) {
    return new Malformed(
      'SQL_BETWEEN_BOUNDS',
      `the lower bound exceeds the upper bound at position ${at}`,
    )
  }
  return { kind: not ? 'or' : 'and', terms: [first, second] }
}

/** Returns `property IN (…)`. Errors: SQL_OPERAND. */
export function inList(
  left: Expression,
  values: readonly string[],
  not: boolean,
  at: number,
): Decoded<BooleanExpression> {
  if (left.kind !== 'property') return operand(at, 'IN requires a property')
  return {
    kind: 'in',
    property: left,
    values: new Set(values.map((value) => unmarked(left.name, value))),
    not,
  }
}

function operand(at: number, what: string): Malformed {
  return new Malformed('SQL_OPERAND', `at position ${at}: ${what}`)
}

function isNull(expression: Expression): boolean {
  return expression.kind === 'literal' && expression.value === null
}

function isBooleanLiteral(expression: Expression): boolean {
  return expression.kind === 'literal' && isBooleanExpression(expression)
}

function hasOrder(expression: Expression): boolean {
  if (expression.kind === 'literal') return numberOf(expression) !== null
  return !isBooleanExpression(expression)
}

function numberOf(expression: Expression): SqlNumber | null {
  if (expression.kind !== 'literal') return null
  const value = expression.value
  return value !== null && typeof value === 'object' ? value : null
}

/**
 * Returns a number below, equal to or above zero. Longs are compared exactly; when one side is a double, both are
 * compared as doubles.
 */
export function compareNumbers(left: SqlNumber, right: SqlNumber): number {
  if (left.type === 'double' || right.type === 'double') {
    return compareDoubles(left.value, right.value)
  }
  if (left.long !== null && right.long !== null) {
    return left.long < right.long ? -1 : left.long > right.long ? 1 : 0
  }
  return left.value < right.value ? -1 : left.value > right.value ? 1 : 0
}

/**
 * Compares like java.lang.Double.compare: -0 is less than 0, and NaN is greater than everything else and equal to itself.
 */
export function compareDoubles(left: number, right: number): number {
  if (left < right) return -1
  if (left > right) return 1
  if (Object.is(left, right)) return 0
  if (Number.isNaN(left)) return 1
  if (Number.isNaN(right)) return -1
  return Object.is(left, -0) ? -1 : 1
}

/** Removes the mark from a literal that is compared with a property, so that `DELAY = '+3'` means `DELAY = '3'`. */
function comparedWith(other: Expression, node: Expression): Expression {
  if (other.kind !== 'property' || node.kind !== 'literal' || typeof node.value !== 'string')
    return node
  return { kind: 'literal', value: unmarked(other.name, node.value) }
}

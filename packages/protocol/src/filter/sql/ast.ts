/**
 * A number with its Java type, which decides how a property that is compared with it is read. `value` is exact for ints
 * and doubles, and for longs up to 2^53. `long` is set for every long.
 */
export interface SqlNumber {
  readonly kind: 'number'
  readonly type: 'int' | 'long' | 'double'
  readonly value: number
  readonly long: bigint | null
}

/** TRUE, FALSE, NULL, a string or a number in the expression. */
export interface Literal {
  readonly kind: 'literal'
  readonly value: string | boolean | null | SqlNumber
}

interface Property {
  readonly kind: 'property'
  readonly name: string
}

export interface Negate {
  readonly kind: 'negate'
  readonly operand: Expression
  /** The negated number. `null` when the operand is not a number; the result is then unknown. */
  readonly value: SqlNumber | null
}

interface Not {
  readonly kind: 'not'
  readonly operand: BooleanExpression
}

/** A property used as a condition. It is never true, because properties are strings. */
interface BooleanCast {
  readonly kind: 'boolean-cast'
  readonly operand: Property
}

/** A chain of ANDs or of ORs, from left to right. */
interface Logic {
  readonly kind: 'and' | 'or'
  readonly terms: readonly BooleanExpression[]
}

/** `=` and `IS NULL`. `<>` and `IS NOT NULL` are a NOT around it. */
export interface Equal {
  readonly kind: 'equal'
  readonly left: Expression
  readonly right: Expression
}

export type ComparisonOperator = '>' | '>=' | '<' | '<='

export interface Comparison {
  readonly kind: 'comparison'
  readonly operator: ComparisonOperator
  readonly left: Expression
  readonly right: Expression
}

interface In {
  readonly kind: 'in'
  readonly property: Property
  readonly values: ReadonlySet<string>
  readonly not: boolean
}

export type TextOperator = 'CONTAINS' | 'STARTSWITH' | 'ENDSWITH'

export interface TextTest {
  readonly kind: 'text'
  readonly operator: TextOperator
  readonly operand: Expression
  readonly search: string
  readonly not: boolean
}

export type BooleanExpression =
  | Not
  | BooleanCast
  | Logic
  | Equal
  | Comparison
  | In
  | TextTest
  | BooleanLiteral

/** TRUE, FALSE or NULL used as a condition. */
export interface BooleanLiteral extends Literal {
  readonly value: boolean | null
}

export type Expression = BooleanExpression | Literal | Property | Negate

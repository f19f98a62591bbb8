import { usageError } from '@apogee/admin'
import { isJsonObject } from './exact-json.ts'

export const FIELDS_MAX = 16

export interface FieldPath {
  /** The path as the user wrote it. */
  readonly text: string
  /** Field names and array indexes. */
  readonly steps: readonly (string | number)[]
}

const NAME = String.raw`(?:"[^"]*"|[^\s.,"[\]]+)`
const INDEX = String.raw`\[\d+\]`
const PATH = new RegExp(String.raw`^\s*((?:${NAME}|${INDEX})(?:\.${NAME}|${INDEX})*)\s*(?:,|$)`)
const STEP = new RegExp(`${NAME}|${INDEX}`, 'g')

/** Parses a list such as `order.id, items[0].sku, "user.name"`, and drops duplicates. Throws ADMIN_USAGE. */
export function parseFieldPaths(list: string): FieldPath[] {
  const texts = new Set<string>()
  for (let rest = list.trim(); rest !== ''; ) {
    const match = PATH.exec(rest)
    if (match === null) {
      const found = JSON.stringify(rest.trim().slice(0, 80))
      throw usageError(`invalid field path at ${found}: use a list such as order.id,items[0].sku`)
    }
    texts.add(match[1]!)
    rest = rest.slice(match[0].length)
  }
  if (texts.size > FIELDS_MAX)
    throw usageError(`${texts.size} fields are selected; the limit is ${FIELDS_MAX}`)
  return [...texts].map((text) => ({ text, steps: text.match(STEP)!.map(stepOf) }))
}

function stepOf(text: string): string | number {
  if (text.startsWith('[')) return Number(text.slice(1, -1))
  return text.startsWith('"') ? text.slice(1, -1) : text
}

/** Returns undefined if the path does not exist. */
export function valueAt(root: unknown, { steps }: FieldPath): unknown {
  return steps.reduce<unknown>((value, step) => {
    if (typeof step === 'number') return Array.isArray(value) ? value[step] : undefined
    return isJsonObject(value) && Object.hasOwn(value, step) ? value[step] : undefined
  }, root)
}

// JSON values whose numbers keep their source text, which JSON.stringify writes back unchanged.
import { checkLimits } from './limits.ts'

// TypeScript does not declare these functions yet.
const { isRawJSON, rawJSON } = JSON as unknown as {
  isRawJSON: (value: unknown) => boolean
  rawJSON: (text: string) => object
}

export function exactNumber(value: bigint | string): object {
  return rawJSON(String(value))
}

export function isJsonObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !isRawJSON(value)
}

/** Parses a JSON object or array, and returns undefined for any other text. Throws like `checkLimits`. */
export function parseExactJson(text: string): unknown {
  if (!/^\s*[[{]/.test(text)) return undefined
  checkStructure(text)
  try {
    return JSON.parse(text, (_, value: unknown, context?: { source: string }) =>
      typeof value === 'number' ? exactNumber(context!.source) : value,
    )
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  }
}

/** Applies the limits before parsing, because JSON.parse cannot be interrupted. */
function checkStructure(text: string): void {
  let depth = 0
  let values = 0
  let isInString = false
  for (let at = 0; at < text.length; at++) {
    const character = text[at]
    if (character === '\\') at++
    else if (character === '"') isInString = !isInString
    else if (isInString) continue
    else if (character === '[' || character === '{') checkLimits(++depth, ++values)
    else if (character === ']' || character === '}') depth--
    else if (character === ',') checkLimits(depth, ++values)
  }
}

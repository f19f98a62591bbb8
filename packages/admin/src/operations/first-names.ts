/** Most names that one message lists. */
export const NAMED_MAX = 20

/** Joins the first items of a list, and counts the others. */
export function firstNames(names: readonly string[], separator: string): string {
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : ''
  return `${names.slice(0, NAMED_MAX).join(separator)}${more}`
}

/** The pages that show each program in Java and in Node.js. */
export const MESSAGE_PAGES: readonly string[] = [
  'docs/guide/ordered.md',
  'docs/guide/transactions.md',
  'docs/guide/delayed.md',
  'docs/guide/retries.md',
  'docs/guide/filters.md',
  'docs/guide/broadcasting.md',
]

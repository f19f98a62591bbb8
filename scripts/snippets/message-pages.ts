/** The pages that show their programs for Java, Spring Boot, Go and Node.js. */
export const MESSAGE_PAGES: readonly string[] = [
  'docs/guide/ordered.md',
  'docs/guide/transactions.md',
  'docs/guide/delayed.md',
  'docs/guide/retries.md',
  'docs/guide/filters.md',
  'docs/guide/broadcasting.md',
]

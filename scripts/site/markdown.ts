// Reads and converts the Markdown of a page.

/** Code is matched first, so that text in it is not taken for a link. */
const CODE_OR_LINK = /^```[\s\S]*?^```|(`+).+?\1|\]\((?!\w+:)([^)#\s]+)/gm
const JAVA_THEN_NODE = /^```java\n((?:(?!```).*\n)*)```\n\n```js\n((?:(?!```).*\n)*)```$/gm
const TABS = '::: code-group\n\n```java [Java]\n$1```\n\n```js [Node.js]\n$2```\n\n:::'

/** Replaces the path of every relative link and image, and keeps its anchor. */
export function mapLinks(text: string, map: (path: string) => string): string {
  return text.replaceAll(CODE_OR_LINK, (whole, _ticks, path: string | undefined) => {
    return path === undefined ? whole : `](${map(path)}`
  })
}

export function withLanguageTabs(text: string): string {
  return text.replaceAll(JAVA_THEN_NODE, TABS)
}

/** Keeps a heading such as `[Symbol.asyncDispose]()` from being parsed as an empty link. */
export function escapeSymbolHeadings(text: string): string {
  return text.replaceAll(/^(#+) \[Symbol\./gm, '$1 \\[Symbol.')
}

export function titleOf(text: string): string {
  return /^# (.+)$/m.exec(text)?.[1] ?? 'Untitled'
}

/** Returns the anchor that GitHub gives to a heading. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-')
}

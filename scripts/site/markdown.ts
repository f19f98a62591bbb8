// Reads and converts the Markdown of a page.
import { clientOf } from '../snippets/extract.ts'

/** Code is matched first, so that text in it is not taken for a link. */
const CODE_OR_LINK = /^```[\s\S]*?^```|(`+).+?\1|\]\((?!\w+:)([^)#\s]+)/gm
const ADJACENT_PROGRAMS =
  /^```java\n(?:(?!```).*\n)*```(?:\n\n```(?:java|go|js)\n(?:(?!```).*\n)*```)+$/gm
const CODE_BLOCK = /^```(\w+)(\n[\s\S]*?^```)/gm

/** Replaces the path of every relative link and image, and keeps its anchor. */
export function mapLinks(text: string, map: (path: string) => string): string {
  return text.replaceAll(CODE_OR_LINK, (whole, _ticks, path: string | undefined) => {
    return path === undefined ? whole : `](${map(path)}`
  })
}

export function withLanguageTabs(text: string): string {
  return text.replaceAll(ADJACENT_PROGRAMS, (blocks) => {
    const tabs = blocks.replaceAll(CODE_BLOCK, (_, language: string, rest: string) => {
      return `\`\`\`${language} [${clientOf(language, rest)}]${rest}`
    })
    return `::: code-group\n\n${tabs}\n\n:::`
  })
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

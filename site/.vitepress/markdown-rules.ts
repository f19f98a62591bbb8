// Adapts the generator's Markdown renderer to pages that are written for the repository.
import type { MarkdownRenderer } from 'vitepress'
import { addTableLayout } from './table-layout.ts'

const SOURCE_LINK = /^[./]*source\//
const ALLOWED_HTML = /^<(?:br>|!--)/

export function addMarkdownRules(markdown: MarkdownRenderer): void {
  const { rules } = markdown.renderer
  const { escapeHtml } = markdown.utils
  const { fence, link_open: linkOpen } = rules
  addTableLayout(markdown)

  rules.fence = (tokens, index, ...rest) => {
    const { info, content } = tokens[index]
    if (info !== 'mermaid') return fence!(tokens, index, ...rest)
    return `<MermaidDiagram source="${escapeHtml(content)}" />`
  }

  // A target makes the browser load a source page, which the site's router does not know.
  rules.link_open = (tokens, index, ...rest) => {
    const link = tokens[index]
    if (SOURCE_LINK.test(link.attrGet('href') ?? '')) link.attrSet('target', '_self')
    return linkOpen!(tokens, index, ...rest)
  }

  // Vue would evaluate double braces in code, and parse a placeholder such as <group> as an element.
  rules.code_inline = (tokens, index) => `<code v-pre>${escapeHtml(tokens[index].content)}</code>`
  rules.html_inline = (tokens, index) => {
    const { content } = tokens[index]
    return ALLOWED_HTML.test(content) ? content : escapeHtml(content)
  }

  // The theme styles only fenced code, not indented code.
  markdown.core.ruler.push('fence_indented_code', ({ tokens }) => {
    for (const token of tokens) {
      if (token.type === 'code_block') token.type = 'fence'
    }
  })
}

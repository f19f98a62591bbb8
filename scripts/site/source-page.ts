// Renders a linked source file or directory as plain HTML. There are too many to pass through the generator.
import { isUtf8 } from 'node:buffer'
import { posix } from 'node:path'
import type { Repository } from './repository.ts'

/** `linkTo` returns the link from this page to a path in the repository. */
export function sourcePage(
  repository: Repository,
  path: string,
  linkTo: (path: string) => string,
): string {
  const link = (target: string, text: string): string => {
    const href = linkTo(target).replace(/\.md$/, '.html')
    return `<a href="${encodeURI(href)}">${escapeHtml(text)}</a>`
  }
  let body: string
  if (repository.isFolder(path)) {
    const entries = repository.entries(path)
    body = entries.map((entry) => link(entry, posix.basename(entry))).join('\n')
  } else {
    const bytes = repository.read(path)
    body = isUtf8(bytes) ? escapeHtml(bytes.toString()) : 'This binary file is in the repository.'
  }
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${escapeHtml(path)} | Apogee</title>
<style>
  body { margin: 24px; font: 16px/1.5 system-ui, sans-serif }
  h1 { font-size: 20px; overflow-wrap: anywhere }
  pre { font-size: 14px; overflow-x: auto }
</style>
${link('docs/README.md', 'Apogee documentation')}
<h1>${escapeHtml(path)}</h1>
<pre>${body}</pre>
</html>
`
}

function escapeHtml(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
}

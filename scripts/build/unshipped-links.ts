// A package contains only part of the repository, so its pages cannot link to the rest.
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join, posix } from 'node:path'

/** Matches a code block, which must stay unchanged, or a relative link with its text and path. */
const BLOCK_OR_LINK = /^```.*?^```|\[((?:[^[\]]|\[[^[\]]*\])*)\]\((?![a-z]+:)([^)#\s]+)[^)\s]*\)/gms

/**
 * Rewrites the shipped Markdown pages below `folder`: a link to a file that is not shipped becomes text with its path.
 * `files` lists the shipped files and folders, like the field of that name in package.json.
 */
export function unlinkUnshipped(folder: string, files: readonly string[]): void {
  const patterns = files
    .map((entry) => entry.replace(/^\//, ''))
    .flatMap((entry) => [entry, `${entry}/**`])
  const shipped = new Set(
    globSync(patterns, { cwd: folder }).map((path) => path.replaceAll('\\', '/')),
  )
  for (const page of shipped) {
    if (!page.endsWith('.md')) continue
    const replace = (whole: string, text: string, link: string | undefined): string => {
      if (link === undefined) return whole
      const target = posix.join(posix.dirname(page), link, '.')
      return shipped.has(target) ? whole : `${text} (\`${target}\` in the repository)`
    }
    const path = join(folder, page)
    writeFileSync(path, readFileSync(path, 'utf8').replace(BLOCK_OR_LINK, replace))
  }
}

// Maps a path in the repository to its place in the site.
import { posix } from 'node:path'
import type { Repository } from './repository.ts'

export interface Route {
  /** `contents` is the generated index of a directory of pages, and `source` any other file or directory. */
  readonly kind: 'page' | 'contents' | 'image' | 'source'
  /** Relative to the root of the site. Pages end in `.md`. */
  readonly path: string
}

export function routeOf(repository: Repository, path: string): Route {
  const isManual = path.startsWith('docs/')
  // Web servers often hide names that start with a dot.
  const visible = path.replaceAll(/(^|\/)\./g, '$1_')
  const place = isManual ? posix.relative('docs', visible) : `repository/${visible}`
  if (path.endsWith('.md')) return { kind: 'page', path: place.replace(/README\.md$/, 'index.md') }
  if (isManual && /\.(?:png|svg)$/.test(path)) return { kind: 'image', path: place }

  const hasPages = repository.entries(path).some((entry) => entry.endsWith('.md'))
  if (isManual && hasPages) return { kind: 'contents', path: `${place}/contents.md` }
  return { kind: 'source', path: `source/${visible}.html` }
}

/** Returns a relative link, which works wherever the site is hosted. */
export function linkBetween(from: string, to: string): string {
  return `./${posix.relative(posix.dirname(from), to)}`
}

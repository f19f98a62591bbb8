// Checks the built site. The generator's own check omits anchors, the navigation and the source pages.
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const LINK = /<(?:a|img|link|script)\b[^>]*? (?:href|src)="([^"]*)"/g
const ID = /<\w[^>]*? id="([^"]*)"/g

/** Returns "PAGE: LINK" for each link to a missing file or anchor. Links to other hosts are not followed. */
export function deadLinks(folder: string, base: string): string[] {
  const pages = new Map<string, { ids: Set<string>; links: Set<string> }>()
  for (const page of globSync('**/*.html', { cwd: folder })) {
    const html = readFileSync(join(folder, page), 'utf8')
    pages.set(page, { ids: valuesOf(html, ID), links: valuesOf(html, LINK) })
  }

  const exists = ({ pathname, hash }: URL): boolean => {
    if (!pathname.startsWith(base)) return false
    const path = decodeURI(pathname).replace(/\/$/, '/index.html').slice(base.length)
    const target = pages.get(path)
    if (target === undefined) return existsSync(join(folder, path))
    return hash === '' || target.ids.has(decodeURIComponent(hash.slice(1)))
  }

  const dead: string[] = []
  for (const [page, { links }] of pages) {
    for (const link of links) {
      const url = new URL(link, `file://${base}${page}`)
      if (url.protocol === 'file:' && !exists(url)) dead.push(`${page}: ${link}`)
    }
  }
  return dead
}

function valuesOf(html: string, pattern: RegExp): Set<string> {
  return new Set([...html.matchAll(pattern)].map(([, value = '']) => value))
}

// Derives the sidebar from the index of the staged pages. A third-level heading is a section, and a list item
// such as "- Send: LINK, LINK" a group.
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { titleOf } from './markdown.ts'

export interface NavigationItem {
  text: string
  link?: string
  collapsed?: boolean
  items?: NavigationItem[]
}

const PAGE_LINK = /\[([^\]]+)\]\(\.\/([^)#]+\.md)[^)]*\)/g
const FOLDER_INDEX = /^(?!repository\/).*\/(?:index|contents)\.md$/

/** Returns a sidebar for each section's directory, in which only that section is expanded. The first is the default. */
export function navigationOf(pages: string): Record<string, NavigationItem[]> {
  const sections = sectionsOf(pages)
  const sidebars = sections.map((section, position) => {
    const path = position === 0 ? '/' : `/${section.text.toLowerCase()}/`
    return [path, sections.with(position, { ...section, collapsed: false })] as const
  })
  return Object.fromEntries(sidebars)
}

function sectionsOf(pages: string): NavigationItem[] {
  const index = readFileSync(join(pages, 'index.md'), 'utf8')
  const [, ...sections] = index.split(/^### /m)
  return sections.map((section) => {
    const [heading = '', ...entries] = section.split(/^- /m)
    const items = entries.flatMap((entry) => itemsOf(pages, entry))
    return { text: heading.trim(), collapsed: true, items }
  })
}

function itemsOf(pages: string, entry: string): NavigationItem[] {
  const items = [...entry.matchAll(PAGE_LINK)].map(([, label = '', path = '']) => {
    const item = { text: capitalize(label), link: urlOf(path) }
    if (!FOLDER_INDEX.test(path)) return item
    return { ...item, collapsed: true, items: folderItems(pages, path) }
  })
  const group = /^([\w ]+):/.exec(entry)?.[1]
  return group === undefined ? items : [{ text: group, items }]
}

/** Returns the pages beside a directory's index, in the order in which it links to them. */
function folderItems(pages: string, index: string): NavigationItem[] {
  const links = readFileSync(join(pages, index), 'utf8').matchAll(PAGE_LINK)
  const names = new Set([...links].map(([, , name = '']) => name))
  const siblings = [...names].filter((name) => !name.includes('/'))
  return siblings.map((name) => {
    const path = posix.join(posix.dirname(index), name)
    return { text: titleOf(readFileSync(join(pages, path), 'utf8')), link: urlOf(path) }
  })
}

function urlOf(path: string): string {
  return `/${path.replace(/(?:\bindex)?\.md$/, '')}`
}

/** Leaves names such as gRPC and systemd unchanged. */
function capitalize(label: string): string {
  return label.replace(/^(?!systemd|mqadmin)[a-z](?=[a-z])/, (letter) => letter.toUpperCase())
}

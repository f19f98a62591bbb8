// Checks the links between the Markdown pages of the project.
import { deepEqual } from 'node:assert/strict'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { anchorOf } from './site/markdown.ts'

const root = join(import.meta.dirname, '..')
// The build checks the links of published pages, at the place where they are published.
const PATTERNS = ['*.md', 'docs/**/*.md', '{bench,e2e,examples,sim}/**/*.md', 'packages/**/*.md']
const pages = globSync(PATTERNS, { cwd: root, exclude: ['**/node_modules'] })

/** Returns the text of a page without its code blocks. */
function prose(page: string): string {
  return readFileSync(join(root, page), 'utf8').replaceAll(/^```.*?^```/gms, '')
}

/** Returns the targets of the links within the project, with their paths from the root. */
function linksOf(page: string): { path: string; anchor: string }[] {
  const links = prose(page).matchAll(/\]\((?!https?:)([^)#\s]*)#?([^)\s]*)\)/g)
  return [...links].map(([, path = '', anchor = '']) => ({
    path: path === '' ? page : join(dirname(page), path),
    anchor,
  }))
}

/** Returns the anchors that GitHub gives to the headings of a page. */
function anchorsOf(page: string): string[] {
  return [...prose(page).matchAll(/^#+ (.*)$/gm)].map(([, title = '']) => anchorOf(title))
}

test('links of the pages lead to files and headings that are there', () => {
  const lost = pages.flatMap((page) =>
    linksOf(page)
      .filter(({ path, anchor }) => {
        if (!existsSync(join(root, path))) return true
        return anchor !== '' && path.endsWith('.md') && !anchorsOf(path).includes(anchor)
      })
      .map(({ path, anchor }) => `${page}: ${path}#${anchor}`),
  )
  deepEqual(lost, [])
})

test('the index of the docs links to every page of its four sections', () => {
  const linked = new Set(['docs/README.md', ...linksOf('docs/README.md').map(({ path }) => path)])
  const unlisted = pages.filter((page) => dirname(dirname(page)) === 'docs' && !linked.has(page))
  deepEqual(unlisted, [])
})

test('the Chinese README has the same code as the English one', () => {
  const codeOf = (page: string): string[] =>
    readFileSync(join(root, page), 'utf8')
      .match(/^```[\s\S]*?^```|^ {4}.*/gm)!
      .map((block) => block.replaceAll(/ # .*/g, ''))
  deepEqual(codeOf('README.zh-CN.md'), codeOf('README.md'))
})

test('pages run our programs with npx only where they are installed', () => {
  // Elsewhere, npx would download an unrelated package. The Chinese README has the same code as the English one.
  const checked = [...pages, ...globSync('{scripts,deploy}/**/*.md', { cwd: root })].filter(
    (page) => page !== 'README.zh-CN.md',
  )
  const places = checked.flatMap((page) =>
    readFileSync(join(root, page), 'utf8')
      .split(/^## /m)
      .filter((section) => /\bnpx\s+(?:-\S+\s+)*(?:apogee|mq[a-z]+)\b/.test(section))
      .map((section) => `${page}: ${section.split('\n')[0]}`),
  )
  deepEqual(places.sort(), [
    'README.md: Install',
    'README.md: Kill a leader under traffic',
    'README.md: Node.js client and CLI',
    'docs/guide/install.md: From a git URL',
    'docs/operating/standby.md: Try it',
  ])
})

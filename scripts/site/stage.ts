// Writes the generator's input: the pages of the manual, and everything that they link to, directly or indirectly.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { escapeSymbolHeadings, mapLinks, titleOf, withLanguageTabs } from './markdown.ts'
import { Repository } from './repository.ts'
import { linkBetween, routeOf } from './routes.ts'
import { sourcePage } from './source-page.ts'

type LinkTo = (path: string) => string

/** Replaces the contents of `output`. Throws if a link's target is missing. */
export function stagePages(root: string, output: string): void {
  const repository = new Repository(root)
  rmSync(output, { recursive: true, force: true })
  // The loop also visits the paths that `linkTo` adds.
  const paths = new Set(repository.manual)
  for (const path of paths) {
    const route = routeOf(repository, path)
    const linkTo: LinkTo = (target) => {
      if (!repository.has(target)) {
        throw new Error(`${path} links to ${target}, which is missing or not tracked by git`)
      }
      paths.add(target)
      return linkBetween(route.path, routeOf(repository, target).path)
    }
    // The generator copies public/ unchanged to the root of the site.
    const folder = route.kind === 'source' ? join(output, 'public') : output
    const file = join(folder, route.path)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, RENDERERS[route.kind](repository, path, linkTo))
  }
}

const RENDERERS = {
  page: convertPage,
  contents: contentsPage,
  source: sourcePage,
  image: (repository: Repository, path: string): Buffer => repository.read(path),
}

function convertPage(repository: Repository, path: string, linkTo: LinkTo): string {
  const linked = mapLinks(repository.read(path).toString(), (link) => {
    const target = posix.join(posix.dirname(path), link)
    return linkTo(target.replace(/\/$/, ''))
  })
  const titled = path === 'docs/README.md' ? withVersion(repository, linked) : linked
  const body = withLanguageTabs(escapeSymbolHeadings(titled))
  // Contributors' pages would crowd the manual out of the search results.
  const isSearchable = path.startsWith('docs/')
  // Figures are compared by column, so their tables get the outline's space.
  const hasOutline = path !== 'docs/operating/performance.md'
  return `---\nsearch: ${isSearchable}\naside: ${hasOutline}\n---\n\n${body}`
}

function withVersion(repository: Repository, home: string): string {
  return home.replace(/^# .*/, (title) => {
    const { version } = JSON.parse(repository.read('package.json').toString()) as {
      version: string
    }
    return `${title} ${version}`
  })
}

function contentsPage(repository: Repository, folder: string, linkTo: LinkTo): string {
  const pages = repository.entries(folder).filter((path) => path.endsWith('.md'))
  const items = pages.map((page) => {
    return `- [${titleOf(repository.read(page).toString())}](${linkTo(page)})`
  })
  return `# Contents of ${folder}\n\n${items.join('\n')}\n`
}

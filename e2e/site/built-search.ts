// Queries the built search index without the search box, which waits 200 ms for each query.
import { globSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { rootFolder } from '../harness/builds.ts'

interface SearchIndex {
  search(query: string): { id: string; title: string }[]
}

export function builtSearch(): SearchIndex {
  const site = join(rootFolder, 'site')
  // The site's dependencies are installed by its build, so they cannot be imported statically.
  const load = createRequire(join(site, 'package.json'))
  const engine = load('minisearch') as { loadJSON(json: string, options: object): SearchIndex }
  const { miniSearch } = load('./.vitepress/search.ts') as {
    miniSearch: { options: object; searchOptions: object }
  }
  const [chunk] = globSync(join(site, 'dist/assets/chunks/@localSearchIndex*.js'))
  return engine.loadJSON((load(chunk!) as { default: string }).default, {
    fields: ['title', 'titles', 'text'],
    ...miniSearch.options,
    searchOptions: miniSearch.searchOptions,
  })
}

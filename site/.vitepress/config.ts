// Build with `npm run site`, which first writes pages/ from docs/.
import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vitepress'
import { anchorOf } from '../../scripts/site/markdown.ts'
import { navigationOf } from '../../scripts/site/navigation.ts'
import { addMarkdownRules } from './markdown-rules.ts'
import { miniSearch } from './search.ts'

export default defineConfig({
  title: 'Apogee',
  description: 'A message broker for Apache RocketMQ clients',
  base: process.env['APOGEE_SITE_BASE'] ?? '/',
  srcDir: 'pages',
  outDir: 'dist',
  metaChunk: true,
  markdown: {
    anchor: { slugify: anchorOf },
    // Braces are ordinary text in the manual.
    attrs: { disable: true },
    config: addMarkdownRules,
  },
  // The search index is one large chunk, which is loaded on demand.
  vite: { build: { chunkSizeWarningLimit: 2000 } },
  themeConfig: {
    nav: [
      { text: 'Guide', link: '/guide/quick-start', activeMatch: '^/guide/' },
      { text: 'Operating', link: '/operating/clusters', activeMatch: '^/operating/' },
      { text: 'Reference', link: '/reference/configuration', activeMatch: '^/reference/' },
    ],
    sidebar: navigationOf(fileURLToPath(new URL('../pages', import.meta.url))),
    outline: [2, 3],
    search: { provider: 'local', options: { miniSearch } },
  },
})

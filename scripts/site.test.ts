import { deepEqual, equal, match, throws } from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { deadLinks } from './site/dead-links.ts'
import { mapLinks, withLanguageTabs } from './site/markdown.ts'
import { navigationOf } from './site/navigation.ts'
import { stagePages } from './site/stage.ts'

function repositoryWith(t: TestContext, files: Readonly<Record<string, string>>): string {
  const root = mkdtempSync(join(tmpdir(), 'apogee-site-'))
  t.after(() => rmSync(root, { recursive: true }))
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  execFileSync('git', ['init', '--quiet'], { cwd: root })
  execFileSync('git', ['add', '.'], { cwd: root })
  return root
}

test('mapLinks keeps anchors, external links and code', () => {
  const unchanged = '[b](https://example.com) `[c](c.md)`\n```js\nd[0](d)\n```\n'
  const mapped = mapLinks(`[\`a\`](a.md#top) ${unchanged}`, (path) => `new/${path}`)
  equal(mapped, `[\`a\`](new/a.md#top) ${unchanged}`)
})

test('only adjacent Java and Node.js blocks become tabs', () => {
  match(withLanguageTabs('```java\na\n```\n\n```js\nb\n```\n'), /^::: code-group/)
  const apart = '```java\na\n```\n\n```sh\nb\n```\n\n```js\nc\n```\n'
  equal(withLanguageTabs(apart), apart)
})

test('staging copies the tracked files of a linked directory', (t) => {
  const root = repositoryWith(t, {
    'docs/README.md': '[files](../deploy/)',
    'deploy/pom.xml': '<project>',
  })
  writeFileSync(join(root, 'deploy/untracked'), '')
  const output = join(root, 'output')
  stagePages(root, output)
  match(readFileSync(join(output, 'index.md'), 'utf8'), /\(\.\/source\/deploy\.html\)/)
  match(readFileSync(join(output, 'public/source/deploy/pom.xml.html'), 'utf8'), /&lt;project>/)
  equal(existsSync(join(output, 'public/source/deploy/untracked.html')), false)
})

test('staging rejects a link to a missing file', (t) => {
  const root = repositoryWith(t, { 'docs/README.md': '[gone](gone.md)' })
  throws(() => stagePages(root, join(root, 'output')), /README\.md links to docs\/gone\.md/)
})

test('the sidebar follows the sections and groups of the index', (t) => {
  const root = repositoryWith(t, {
    'index.md': '# Manual\n\n### Guide\n\n- Start: [concepts](./a.md),\n  [gRPC](./b.md)\n',
  })
  const items = [
    { text: 'Concepts', link: '/a' },
    { text: 'gRPC', link: '/b' },
  ]
  const group = { text: 'Start', items }
  deepEqual(navigationOf(root)['/'], [{ text: 'Guide', collapsed: false, items: [group] }])
})

test('deadLinks reports missing files, missing anchors and links outside the base', (t) => {
  const alive = ['guide/#top', '/manual/', 'https://example.com/gone']
  const dead = ['gone.html', 'guide/#gone', '/guide/']
  const root = repositoryWith(t, {
    'index.html': [...alive, ...dead].map((link) => `<a href="${link}">`).join(''),
    'guide/index.html': '<h1 id="top">',
  })
  const expected = dead.map((link) => `index.html: ${link}`)
  deepEqual(deadLinks(root, '/manual/'), expected)
})

test("the site's lockfile names no registry", () => {
  const lockfile = readFileSync(new URL('../site/package-lock.json', import.meta.url), 'utf8')
  equal(lockfile.includes('"resolved"'), false)
})

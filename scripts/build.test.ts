import { deepEqual, doesNotMatch, equal, match, rejects, throws } from 'node:assert/strict'
import {
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { runInNewContext } from 'node:vm'
import { type Bundled, bundle } from './build/bundle.ts'
import { writeDeclarations } from './build/declarations.ts'
import { importEntry, requireEntry } from './build/entries.ts'
import { entryFields, manifestOf } from './build/manifest.ts'
import type { PublishedPackage } from './build/published.ts'
import { unlinkUnshipped } from './build/unshipped-links.ts'

const root = join(import.meta.dirname, '..')
const published: PublishedPackage = {
  name: 'product',
  source: 'product',
  description: 'It.',
  keywords: [],
  programs: { worker: 'product/src/deep/worker.ts' },
  copied: [],
  readme: 'readme/product.md',
}
const worker = { 'product/src/deep/worker.ts': 'export const isWorker = true\n' }

function folderWith(t: TestContext, files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), 'build-'))
  t.after(() => rmSync(folder, { recursive: true, force: true }))
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, 'packages', path)), { recursive: true })
    writeFileSync(join(folder, 'packages', path), text)
  }
  return folder
}

/** Bundles sources of a workspace with one package, and adds the files that users load. */
async function built(
  t: TestContext,
  files: Readonly<Record<string, string>>,
): Promise<Bundled & { folder: string }> {
  const workspace = folderWith(t, { ...worker, ...files })
  const folder = join(workspace, 'dist')
  const bundled = await bundle(workspace, folder, published)
  writeFileSync(join(workspace, 'package.json'), '{ "type": "module" }')
  writeFileSync(join(folder, 'mod.js'), requireEntry('product'))
  writeFileSync(join(folder, 'mod.mjs'), importEntry(bundled.names))
  return { ...bundled, folder }
}

test('import and require() give the same objects', async (t) => {
  const { folder, names } = await built(t, {
    'product/src/mod.ts': `export { Producer, type Options } from './producer.ts'\nexport const answer: number = 42\n`,
    'product/src/producer.ts': `export interface Options { a: string }\nexport class Producer {}\n`,
  })
  deepEqual(names, ['Producer', 'answer'])
  const imported = (await import(pathToFileURL(join(folder, 'mod.mjs')).href)) as object
  const required = createRequire(import.meta.url)(join(folder, 'mod.js')) as object
  deepEqual({ ...imported }, { ...required })
  deepEqual(Object.keys(imported), ['Producer', 'answer'])
})

test('a module that import() names is a file of its own, loaded with require()', async (t) => {
  const { folder } = await built(t, {
    'product/src/mod.ts': `export async function late(): Promise<string> { return (await import('./late.ts')).late }\n`,
    'product/src/late.ts': `export const late = 'later'\n`,
  })
  const code = readFileSync(join(folder, 'library.js'), 'utf8')
  match(code, /require\("\.\/late\.js"\)/)
  doesNotMatch(code, /\bimport\(/)
  const { late } = createRequire(import.meta.url)(join(folder, 'mod.js')) as {
    late: () => Promise<string>
  }
  equal(await late(), 'later')
})

test('a worker thread named at run time is found beside the code', async (t) => {
  const { folder } = await built(t, {
    'product/src/mod.ts': `export { place } from './deep/start.ts'\n`,
    'product/src/deep/start.ts': `export const place: string = new URL('./worker.js', import.meta.url).href\n`,
  })
  const { place } = createRequire(import.meta.url)(join(folder, 'mod.js')) as { place: string }
  equal(place, pathToFileURL(join(folder, 'worker.js')).href)
  equal(readdirSync(folder).includes('worker.js'), true)
})

test('packages that the code loads are told, those of Node are not', async (t) => {
  const { externals } = await built(t, {
    'product/src/mod.ts': `import 'node:fs'\nimport 'pino/file'\nexport const p: Promise<unknown> = import('@s/p/q')\n`,
  })
  deepEqual([...externals].sort(), ['@s/p', 'pino'])
})

test('a missing module, or one that is for tests, stops the build', async (t) => {
  const wrong: [string, RegExp][] = [
    [`export * from './gone.ts'\n`, /gone/],
    [`export * from '@apogee/gone'\n`, /gone/],
    [`export * from './testing/world.ts'\n`, /for tests/],
  ]
  for (const [text, wanted] of wrong) {
    const files = {
      'product/src/mod.ts': text,
      'product/src/testing/world.ts': `export const world = 1\n`,
    }
    await rejects(built(t, files), wanted, text)
  }
})

test('a Node that is too old gets one sentence and a code', () => {
  const load = (version: string): unknown => {
    const module = { exports: {} }
    const process = { version: `v${version}`, versions: { node: version } }
    runInNewContext(requireEntry('apogee'), { module, process, require: (name: string) => name })
    return module.exports
  }
  for (const version of ['22.15.0', '24.0.0']) equal(load(version), './library.js')
  for (const version of ['16.20.2', '20.20.2', '22.14.0']) {
    const message = `apogee needs Node 22.15 or newer; this is v${version}.`
    throws(() => load(version), { message, code: 'NODE_TOO_OLD' })
  }
})

test('declarations keep their docstrings and name files of the package', (t) => {
  const workspace = folderWith(t, {
    'product/src/mod.ts': `/** import { a } from '@apogee/base' */\nimport type { A } from './deep/a.ts'\nimport { b } from '@apogee/base'\n/** It. */\nexport const x: A = b\nexport type { A }\n`,
    'product/src/deep/a.ts': `import type { B } from '@apogee/base'\nexport interface A extends B {}\nexport class C { #hidden = 1 }\n`,
    'base/src/mod.ts': `export interface B {}\nexport const b: B = {}\n`,
  })
  const target = join(workspace, 'types')
  writeDeclarations(
    workspace,
    target,
    'product/src/mod.ts',
    new Map([['@apogee/base', 'base/src/mod.ts']]),
  )
  const mod = readFileSync(join(target, 'product/mod.d.ts'), 'utf8')
  match(mod, /\/\*\* It\. \*\/\nexport declare const x: A/)
  match(mod, /^import type \{ A \} from '\.\/deep\/a\.js';$/m)
  match(
    readFileSync(join(target, 'product/deep/a.d.ts'), 'utf8'),
    /from '\.\.\/\.\.\/base\/mod\.js'/,
  )
  match(readFileSync(join(target, 'base/mod.d.ts'), 'utf8'), /export interface B/)
})

test('a manifest lists what is loaded, and runs nothing', () => {
  const input = {
    published,
    bins: { product: 'bin/product.js' },
    version: '1.2.3',
    dependencies: { pino: '10.4.0', unused: '1.0.0' },
    externals: new Set(['pino']),
    contents: ['dist'],
  }
  const manifest = manifestOf(input)
  deepEqual(manifest['dependencies'], { pino: '10.4.0' })
  deepEqual(manifest['bin'], { product: 'bin/product.js' })
  equal(manifest['scripts'], undefined)
  throws(() => manifestOf({ ...input, externals: new Set(['left-pad']) }), /not a dependency/)
  equal(manifestOf({ ...input, externals: new Set() })['dependencies'], undefined)
})

test('a package from the git URL is the same as the package of the workspace', () => {
  const read = (path: string): Record<string, Record<string, string>> =>
    JSON.parse(readFileSync(join(root, path), 'utf8')) as Record<string, Record<string, string>>
  const repository = read('package.json')
  const product = read('packages/apogee/package.json')
  const outside = Object.entries(product['dependencies']!).filter(
    ([name]) => !name.startsWith('@apogee/'),
  )
  deepEqual(repository['dependencies'], Object.fromEntries(outside))
  const bins = Object.entries(product['bin']!).map(([name, file]) => [
    name,
    file.replace('./', './packages/apogee/'),
  ])
  deepEqual(repository['bin'], Object.fromEntries(bins))
  equal(repository['version'], product['version'])
  const { main, types, exports } = repository
  deepEqual({ main, types, exports }, entryFields('./dist/packages/apogee/dist'))
})

test('the git URL, the workspaces and the chart have one version', () => {
  const read = (path: string): string => readFileSync(join(root, path), 'utf8')
  const versions = ['package.json', ...globSync('packages/*/package.json', { cwd: root })].map(
    (path) => (JSON.parse(read(path)) as { version: string }).version,
  )
  const chart = read('deploy/helm/apogee/Chart.yaml')
  for (const key of ['version', 'appVersion'])
    versions.push(new RegExp(`^${key}: (.+)$`, 'm').exec(chart)![1]!)
  deepEqual([...new Set(versions)], [versions[0]])
})

test('the Helm chart has current copies of the files in deploy/monitoring', () => {
  for (const name of ['alerts.yml', 'dashboard.json']) {
    const read = (folder: string): string =>
      readFileSync(join(root, 'deploy', folder, name), 'utf8')
    equal(read('helm/apogee/files'), read('monitoring'), `copy ${name} into the chart`)
  }
})

test('links to files that are not shipped become text', (t) => {
  const kept =
    '[a](../README.md#top) [b](../docs/) [c](#c) [d](https://example.com)\n```js\nall[0](x)\n```\n'
  const files = {
    'README.md': '',
    'src/a.ts': '',
    'docs/page.md': `${kept}[the\ncode](../src/a.ts#L1)`,
  }
  const folder = join(folderWith(t, files), 'packages')
  unlinkUnshipped(folder, ['/*.md', 'docs'])
  const page = readFileSync(join(folder, 'docs/page.md'), 'utf8')
  equal(page, `${kept}the\ncode (\`src/a.ts\` in the repository)`)
})

test('the examples import no workspace package other than apogee', () => {
  for (const path of globSync('examples/*/*.ts', { cwd: root })) {
    doesNotMatch(readFileSync(join(root, path), 'utf8'), /from '@apogee\//, path)
  }
})

import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { describe, test } from 'node:test'
import { mustRun } from '../harness/processes.ts'
import { builtPackages } from './built.ts'
import { toolProgram, toolsFolder } from './tools.ts'

const LIMIT_MS = 120_000

interface PackageJson {
  name: string
  version: string
  type: string
  scripts?: object
  bin?: Record<string, string>
  engines: { node: string }
  dependencies?: Record<string, string>
  exports: Record<string, unknown>
}

// The tools are downloaded while the packages are built.
const [packages] = await Promise.all([builtPackages(), toolsFolder()])

for (const { name, folder, packed } of packages) {
  describe(name, () => {
    const text = (path: string): string => readFileSync(join(folder, path), 'utf8')
    const manifest = JSON.parse(text('package.json')) as PackageJson

    test('publint has nothing to say', async () => {
      const args = ['run', folder, '--strict', '--pack', 'npm']
      const said = await mustRun({
        command: await toolProgram('publint'),
        args,
        timeoutMs: LIMIT_MS,
      })
      match(said, /All good/)
    })

    test('attw finds its types, whoever asks', async () => {
      const args = [packed.file, '--format', 'json']
      const said = await mustRun({ command: await toolProgram('attw'), args, timeoutMs: LIMIT_MS })
      const { problems } = JSON.parse(said) as { problems: Record<string, unknown> }
      deepEqual(problems, {})
    })

    test('nothing runs at install, and the manifest says for whom it is', () => {
      equal(manifest.name, name)
      equal(manifest.scripts, undefined)
      equal(manifest.type, 'module')
      equal(manifest.engines.node, '>=22.15')
      for (const range of Object.values(manifest.dependencies ?? {}))
        match(range, /^\d+\.\d+\.\d+$/)
    })

    test('only what users need is inside', () => {
      const places =
        /^(?:dist\/[\w-]+\.js|dist\/mod\.(?:mjs|d\.m?ts)|dist\/package\.json|dist\/types\/.+\.d\.ts|bin\/(?:\w+|apache-options)\.js|conf\/(?:[\w-]+\/)?[\w@-]+\.(?:conf|json|service)|conf\/generate\/[\w@-]+\.(?:sh|timer)|package\.json|README\.md|LICENSE|CHANGELOG\.md)$/
      deepEqual(
        packed.paths.filter((path) => !places.test(path)),
        [],
      )
      const tests = /\.test\.|(?:^|\/)(?:testing|testdata)\/|fixture/
      deepEqual(
        packed.paths.filter((path) => tests.test(path)),
        [],
      )
      for (const path of [
        'package.json',
        'README.md',
        'LICENSE',
        'CHANGELOG.md',
        'dist/mod.d.ts',
      ]) {
        ok(packed.paths.includes(path), `${path} is missing`)
      }
    })

    test('every file that is named is in the package, is of Node, or is a dependency', () => {
      const statement = /(?:\bfrom |\b(?:require|import)\()['"]([^'"\n]+)['"]/g
      const known = new Set(Object.keys(manifest.dependencies ?? {}))
      for (const path of packed.paths.filter((one) => /^dist\/.*\.(?:m?js|d\.m?ts)$/.test(one))) {
        const code = text(path).replace(/^\s*(?:\/?\*|\/\/).*$/gm, '')
        for (const [, specifier] of code.matchAll(statement)) {
          const named = posix.join(dirname(path), specifier!)
          const file = /\.d\.m?ts$/.test(path) ? named.replace(/\.js$/, '.d.ts') : named
          const [, dependency] = /^((?:@[^/]+\/)?[^/]+)/.exec(specifier!) ?? []
          const isThere = specifier!.startsWith('.')
            ? packed.paths.includes(file)
            : specifier === 'url' || specifier!.startsWith('node:') || known.has(dependency!)
          ok(isThere, `${path} names ${specifier}`)
        }
      }
    })
  })
}

test('the client depends on nothing', async () => {
  const client = (await builtPackages()).find(({ name }) => name === '@apogee/client')
  ok(client !== undefined)
  const text = readFileSync(join(client.folder, 'package.json'), 'utf8')
  equal((JSON.parse(text) as PackageJson).dependencies, undefined)
})

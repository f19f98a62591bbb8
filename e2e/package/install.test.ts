// Tests what users do with the installed package: from both sources, in both module systems, and on every supported
// Node. The gate installs only the tarballs, on the lowest supported Node.
import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { cpSync, existsSync, globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, test } from 'node:test'
import { isFullRun } from '@apogee/base/testing'
import { problemOf, runProgram } from '../../scripts/snippets/run.ts'
import { openConsole } from '../harness/console.ts'
import { type CommandResult, mustRun, runCommand, temporaryFolder } from '../harness/processes.ts'
import { builtCommit, builtPackage, project, projectWith, type Source, sources } from './built.ts'
import { startInstalled } from './server.ts'
import { type NodeVersion, nodeEnvironment, nodeVersions, toolProgram } from './tools.ts'

const LIMIT_MS = 120_000
const LOWEST = nodeVersions[0]

/** A user with an installed package and one version of Node. */
class User {
  readonly version: NodeVersion
  readonly source: Source

  constructor(source: Source, version: NodeVersion) {
    this.source = source
    this.version = version
  }

  async run(command: string, ...args: string[]): Promise<CommandResult> {
    const env = await nodeEnvironment(this.version)
    return runCommand({ command, args, cwd: await project(this.source), env, timeoutMs: LIMIT_MS })
  }

  /** Runs a command, which must succeed without an error message. Returns its output. */
  async says(command: string, ...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(command, ...args)
    deepEqual({ code, stderr }, { code: 0, stderr: '' }, `${command} ${args.join(' ')}: ${stdout}`)
    return stdout
  }

  /** Runs a test runner, whose tests must pass. Returns both streams of its output. */
  async passes(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run('node', ...args)
    equal(code, 0, stdout + stderr)
    return stdout + stderr
  }
}

function brokerTests(user: User): void {
  test('a broker starts, serves both module systems and its console, and ends', async () => {
    await using server = await startInstalled(user.version, await project(user.source))
    for (const program of ['send.mjs', 'send.cjs']) {
      match(await user.says('node', program, server.nameserver), /20 messages came back/)
    }
    const topics = await user.run('npx', 'mqadmin', 'topicList', '-n', server.nameserver)
    match(topics.stdout, /orders/)
    ok((await openConsole(server.http)).includes('orders'))
  })
}

function runnerTests(user: User): void {
  test('node:test runs a cluster', async () => {
    const files = ['node-test/import.test.mjs', 'node-test/require.test.cjs']
    match(await user.passes('--test', '--test-reporter=tap', ...files), /# pass 2\n/)
  })

  test('Vitest runs a cluster', async () => {
    match(await user.passes(await toolProgram('vitest'), 'run', 'vitest/'), /2 passed/)
  })

  test('Jest runs a cluster, with its default settings and with ES modules', async () => {
    const jest = await toolProgram('jest')
    match(await user.passes(jest, 'jest/require'), /1 passed, 1 total/)
    const modules = '--experimental-vm-modules'
    const settings = ['--testMatch', '**/jest/*.mjs']
    match(await user.passes(modules, jest, ...settings), /1 passed, 1 total/)
  })
}

function installTests(source: Source, version: NodeVersion): void {
  describe(`on Node ${version}`, () => {
    const user = new User(source, version)
    test('import and require() give the same', async () => {
      match(await user.says('node', 'same.mjs'), /RocketMQ .*startCluster/)
    })
    brokerTests(user)
    runnerTests(user)
  })
}

function lowestNodeTests(source: Source): void {
  const user = new User(source, LOWEST)
  test('the lowest supported Node is the one that is tried', async () => {
    const { packed, folder } = await builtPackage('apogee')
    ok(packed.paths.length > 0)
    const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as {
      engines: { node: string }
    }
    match(await user.says('node', '-v'), new RegExp(`^v${manifest.engines.node.slice(2)}\\.0`))
  })

  test('the program says its version and helps, under all its names', async () => {
    const manifest = join(await project(source), 'node_modules', 'apogee', 'package.json')
    const { version } = JSON.parse(readFileSync(manifest, 'utf8')) as { version: string }
    equal(
      (await user.says('npx', 'apogee', '--version')).trim(),
      `${version} (${await builtCommit(source)})`,
    )
    match(await user.says('npx', 'apogee', 'start', '--help'), /--ports-file/)
    match(await user.says('npx', 'apogee', 'complete', '--', 'top'), /topic/)
    match(await user.says('npx', 'mqbroker', '--help'), /Usage/)
    match(await user.says('npx', 'mqnamesrv', '--help'), /Usage/)
    match(await user.says('npx', 'mqadmin', '--help'), /topicList/)
  })

  test('every link of every page leads to an installed file', async () => {
    const installed = join(await project(source), 'node_modules', 'apogee')
    const pages = globSync('**/*.md', { cwd: installed, exclude: ['node_modules'] })
    const paths = pages.flatMap((page) => {
      const prose = readFileSync(join(installed, page), 'utf8').replaceAll(/^```.*?^```/gms, '')
      const links = [...prose.matchAll(/\]\((?!https?:)([^)#\s]+)/g)]
      return links.map(([, link]) => join(dirname(page), link!))
    })
    ok(paths.length > 0)
    deepEqual(
      paths.filter((path) => !existsSync(join(installed, path))),
      [],
    )
  })

  test('a Node that is too old gets one sentence', async () => {
    for (const program of ['send.mjs', 'send.cjs']) {
      const { code, stderr } = await user.run('node', '--require', './old-node.cjs', program)
      equal(code, 1)
      match(stderr, /Error: apogee needs Node 22\.15 or newer; this is v20\.20\.2\.\n/)
      match(stderr, /code: 'NODE_TOO_OLD'/)
    }
  })

  test('a provider of NestJS is tested with ts-jest', async () => {
    const jest = await toolProgram('jest')
    match(await user.passes(jest, '--config', 'nest/package.json'), /1 passed, 1 total/)
  })

  test('a store that was written through the worker thread is opened again', async () => {
    const store = temporaryFolder('store')
    const folder = await project(source)
    {
      await using server = await startInstalled(LOWEST, folder, store)
      match(await user.says('node', 'many-queues.mjs', server.nameserver), /stored/)
    }
    ok(existsSync(join(store, 'commitlog')))
    await using server = await startInstalled(LOWEST, folder, store)
    ok(server.nameserver.length > 0)
  })
}

// Both sources install the same files, so one version of Node is enough for the package that npm has built from a
// clone.
for (const source of isFullRun() ? sources : (['tarball'] as const)) {
  // Most of these tests wait for a process, so two of them can share the machine.
  describe(`installed from a ${source}`, { concurrency: 2 }, () => {
    const versions = isFullRun() && source === 'tarball' ? nodeVersions : [LOWEST]
    for (const version of versions) installTests(source, version)
    describe('on the lowest Node', () => lowestNodeTests(source))
  })
}

test('errors are of the same classes in apogee and in @apogee/client beside it', async () => {
  match(await new User('tarball', LOWEST).says('node', 'both.mjs'), /same/)
})

if (isFullRun()) {
  test('the shipped examples run with only apogee installed', async () => {
    const folder = await project('git URL')
    const examples = join(folder, 'examples')
    cpSync(join(folder, 'node_modules', 'apogee', 'examples'), examples, { recursive: true })
    await using server = await startInstalled(LOWEST, folder)
    const env = { ...(await nodeEnvironment(nodeVersions[1])), NAMESRV_ADDR: server.nameserver }
    const lastLines = { orders: '2 orders shipped', workflow: 'D: created', worker: 'stopped' }
    // Only the worker prints this text, and only it runs until it is stopped.
    const signal = { name: 'SIGTERM', after: ['busy.example.com (attempt 2)'] } as const
    for (const [name, line] of Object.entries(lastLines)) {
      const command = ['node', join(examples, name, 'main.ts')] as const
      const result = await runProgram({ command, env, limitMs: LIMIT_MS, signal })
      equal(problemOf(result, [line], { mayWarn: true }), null)
    }
  })

  test('the client brings nothing else', async () => {
    const { packed } = await builtPackage('@apogee/client')
    const folder = await projectWith('client', [packed.file])
    const env = await nodeEnvironment(LOWEST)
    const args = ['ls', '--all', '--omit=dev', '--parseable']
    const said = await mustRun({ command: 'npm', args, cwd: folder, env, timeoutMs: LIMIT_MS })
    deepEqual(said.trim().split('\n').slice(1), [join(folder, 'node_modules', '@apogee', 'client')])
  })
}

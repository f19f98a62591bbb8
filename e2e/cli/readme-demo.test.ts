// Runs the failover demos of the README in a shell.
import { equal, match } from 'node:assert/strict'
import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { assertBound } from '@apogee/base/testing'
import { rootFolder } from '../harness/builds.ts'
import { mustRun, runCommand, temporaryFolder } from '../harness/processes.ts'
import { basePort } from './base-port.ts'

const program = process.env['APOGEE_BIN'] ?? join(rootFolder, 'packages/apogee/bin/apogee.js')
const CLI_DEMO = /^ {4}npx apogee cluster start.*?\n\n/ms
const JAVA_DEMO = /^ {4}mvn .*?\n\n/ms

function demoOf(page: string, block: RegExp): string {
  return block.exec(readFileSync(join(rootFolder, page), 'utf8'))![0]
}

/** Runs a demo on free ports, and returns its output. */
async function runDemo(t: TestContext, block: RegExp, page = 'README.md'): Promise<string> {
  const demo = demoOf(page, block)
  if (page === 'README.md') equal(demoOf('README.zh-CN.md', block), demo)
  const cwd = temporaryFolder('readme-demo')
  const example = join('examples', 'failover')
  cpSync(join(rootFolder, example), join(cwd, example), { recursive: true })
  const env = { XDG_CONFIG_HOME: cwd, NODE: process.execPath, PROGRAM: program }
  const shell = (script: string): Parameters<typeof mustRun>[0] => {
    const args = ['-ec', script.replaceAll('npx apogee', '"$NODE" "$PROGRAM"')]
    return { command: 'bash', args, cwd, env, timeoutMs: 300_000 }
  }
  t.after(() => runCommand(shell('npx apogee cluster stop')))
  const base = Number(await basePort())
  const script = demo
    .replaceAll(/\b(?:20000|8080)\b/g, (port) => String(port === '8080' ? base + 90 : base))
    .replace(':20050', `:${base + 50}`)
    // The Java client writes its logs below the home directory.
    .replace('java -cp', 'java -Duser.home="$PWD" -cp')
  return await mustRun(shell(script))
}

test('the README demo kills the leader, and every send succeeds', async (t) => {
  const output = await runDemo(t, CLI_DEMO)
  match(output, /killed.*SEND_OK/s)
  match(output, /leader +running/)
  match(output, /^ *150$/m)
})

test('the standby demo loses a site and switches back with every message', async (t) => {
  const output = await runDemo(t, CLI_DEMO, 'docs/operating/standby.md')
  match(output, /standby +connected.*killed.*broker-a +promote.*broker-a +switch/s)
  match(output, /^101$/m)
})

test('the README demo with Java kills the leader behind a proxy, and every message arrives', async (t) => {
  const output = await runDemo(t, JAVA_DEMO)
  match(output, /SEND_OK.*killed.*SEND_OK/s)
  match(output, /^sent 150, failed \d+, received 150$/m)
  const timesMs = [...output.matchAll(/SEND_OK in (\d+) ms/g)].map(([, ms]) => Number(ms))
  t.diagnostic(`${/^sent .*/m.exec(output)![0]}; the slowest send took ${Math.max(...timesMs)} ms`)
  // The demo keeps the client's timeout of 3 s.
  assertBound(output.includes(', failed 0,'), output)
})

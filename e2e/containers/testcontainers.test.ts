// Runs examples/testcontainers with Maven and the Testcontainers library, against podman's Docker API.
import { match, ok } from 'node:assert/strict'
import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { shellWord } from '@apogee/base'
import { rootFolder } from '../harness/builds.ts'
import { mustRun } from '../harness/processes.ts'
import { Host } from './host.ts'

const EXAMPLE = join(rootFolder, 'examples/testcontainers')
const MAVEN_LIMIT_MS = 600_000

test('the guide shows the test class of the Testcontainers example', () => {
  const page = readFileSync(join(rootFolder, 'docs/guide/testcontainers.md'), 'utf8')
  ok(page.includes(readFileSync(join(EXAMPLE, 'src/test/java/example/OrdersTest.java'), 'utf8')))
})

test('the Testcontainers example sends and consumes through a mapped port', async (t) => {
  const host = await Host.create()
  t.after(async () => {
    // A JVM that is killed leaves its container behind.
    const leftovers = 'docker ps --all --quiet --filter label=org.testcontainers'
    await host.attempt(`${leftovers} | xargs -r docker rm --force --time=0`)
    await host.end()
  })
  cpSync(EXAMPLE, host.folder, { recursive: true })
  // The host cannot reach a Maven repository, so a run that selects no test downloads the dependencies first.
  const args = ['-B', '-q', 'test', '-Dgroups=download-only']
  await mustRun({ command: 'mvn', args, cwd: host.folder, timeoutMs: MAVEN_LIMIT_MS })

  const socket = shellWord(`unix://${join(host.folder, 'api.sock')}`)
  host.start('api', `docker system service --time=0 ${socket}`)
  await host.until('test -S api.sock')

  // An empty /run keeps Testcontainers from falling back to the machine's own Docker engine. Ryuk, its cleanup
  // container, would need an image registry.
  const script = `
    mount -t tmpfs tmpfs /run
    export DOCKER_HOST=${socket} TESTCONTAINERS_RYUK_DISABLED=true
    exec mvn -B --offline test -Dapogee.image="$IMAGE" -DargLine="-Duser.home=$HOME"`
  const output = await host.run(`exec unshare --mount sh -ec ${shellWord(script)}`, MAVEN_LIMIT_MS)
  match(output, /Tests run: 1, Failures: 0, Errors: 0, Skipped: 0/)
})

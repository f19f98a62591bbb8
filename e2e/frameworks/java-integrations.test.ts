// Runs one short program for each Java integration of docs/guide/ecosystem.md.
import { deepEqual } from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { isReleaseRun } from '@apogee/base/testing'
import { startCluster } from 'apogee'
import { compileJava, rocketmqVersions } from '../harness/builds.ts'
import { javaArguments } from '../harness/java.ts'
import { mavenJars } from '../harness/maven.ts'
import { mustRun, temporaryFolder } from '../harness/processes.ts'

const CLIENT = `org.apache.rocketmq:rocketmq-client:${rocketmqVersions.current}`
const AGENT_VERSION = '2.34.0'
const RUN_LIMIT_MS = 180_000

/** Returns what the program has printed after `received`. */
async function run(
  t: TestContext,
  program: string,
  jars: string,
  flags: string[] = [],
): Promise<string[]> {
  const cluster = await startCluster({ topics: { orders: 1 } })
  t.after(() => cluster.close())
  // The OpenTelemetry agent disables itself when `java` runs a source file.
  const home = temporaryFolder(program)
  await compileJava(jars, [join(import.meta.dirname, 'java', `${program}.java`)], home)
  const args = javaArguments({
    classPath: `${home}:${jars}/*`,
    main: program,
    args: [cluster.nameservers[0]!],
    home,
    flags,
  })
  const output = await mustRun({ command: 'java', args, timeoutMs: RUN_LIMIT_MS })
  return output.match(/(?<=^received ).*/gm) ?? []
}

test('a Camel route sends and consumes a message with a tag', async (t) => {
  const jars = await mavenJars(
    'org.apache.camel:camel-rocketmq:4.17.0',
    'org.apache.camel:camel-core:4.17.0',
  )
  deepEqual(await run(t, 'CamelRoute', jars), ['order 2, paid'])
})

// This test uses an old client.
test("only the committed message of Seata's TCC resource arrives", {
  skip: isReleaseRun(),
}, async (t) => {
  const jars = await mavenJars(
    'org.apache.seata:seata-all:2.6.0',
    'org.apache.rocketmq:rocketmq-client:5.0.0',
  )
  const flags = ['-Dconfig.type=file', '-Dconfig.file.name=file.conf']
  deepEqual(await run(t, 'SeataBranch', jars, flags), ['commit, xid-commit'])
})

test("the OpenTelemetry agent continues the producer's trace in the consumer", async (t) => {
  const agent = await mavenJars(
    `io.opentelemetry.javaagent:opentelemetry-javaagent:${AGENT_VERSION}`,
  )
  const jars = await mavenJars('io.opentelemetry:opentelemetry-api:1.44.1', CLIENT)
  const flags = [
    `-javaagent:${join(agent, `opentelemetry-javaagent-${AGENT_VERSION}.jar`)}`,
    ...['traces', 'metrics', 'logs'].map((signal) => `-Dotel.${signal}.exporter=none`),
  ]
  deepEqual(await run(t, 'TracedOrder', jars, flags), ['order 1, in the same trace: true'])
})

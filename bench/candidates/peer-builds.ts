// Builds NATS, Kafka and the client programs of bench/peers below .cache/peers.
import { join } from 'node:path'
import { buildGo, cached, cacheFolder, compileJava, copyJars } from '../../e2e/harness/builds.ts'
import { mustRun } from '../../e2e/harness/processes.ts'

const NATS_VERSION = '2.14.0'
const INSTALL_TIMEOUT_MS = 600_000
const SOURCES = join(import.meta.dirname, '..', 'peers')
const BUILDS = join(cacheFolder, 'peers')
const KAFKA_POM = join(SOURCES, 'kafka', 'pom.xml')

/** Returns the path of the NATS server. */
export async function natsServer(): Promise<string> {
  const folder = await cached(join(BUILDS, `nats-${NATS_VERSION}`), [], async (target) => {
    const args = ['install', `github.com/nats-io/nats-server/v2@v${NATS_VERSION}`]
    await mustRun({ command: 'go', args, env: { GOBIN: target }, timeoutMs: INSTALL_TIMEOUT_MS })
  })
  return join(folder, 'nats-server')
}

/** Returns the path of the program that uses the Go client of NATS. */
export async function natsClient(): Promise<string> {
  const sources = join(SOURCES, 'nats')
  const inputs = ['go.mod', 'main.go'].map((name) => join(sources, name))
  const build = (target: string): Promise<void> => buildGo(sources, target)
  return join(await cached(join(BUILDS, 'nats-client'), inputs, build), 'client')
}

/** Returns the class path of Kafka's broker, its client and the program `KafkaLoad`. */
export async function kafkaClassPath(): Promise<string> {
  const jars = join(BUILDS, 'kafka')
  await cached(jars, [KAFKA_POM], (target) => copyJars(KAFKA_POM, target))
  const source = join(SOURCES, 'kafka', 'KafkaLoad.java')
  const classes = join(BUILDS, 'kafka-client')
  await cached(classes, [KAFKA_POM, source], (target) => compileJava(jars, [source], target))
  return `${classes}:${join(jars, '*')}`
}

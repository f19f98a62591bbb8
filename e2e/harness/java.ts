// Builds the command line for all Java programs of these tests.

const OPENED = ['nio', 'lang', 'util', 'math'].map((name) => `java.base/java.${name}`)
const MODULES = [
  ...[...OPENED, 'java.base/jdk.internal.ref'].flatMap((name) => [
    '--add-opens',
    `${name}=ALL-UNNAMED`,
  ]),
  '--add-exports',
  'java.base/sun.nio.ch=ALL-UNNAMED',
]

/** Programs in tests live for seconds. These options shorten their start. */
export const QUICK_START: readonly string[] = [
  '-XX:+UseSerialGC',
  '-XX:-UsePerfData',
  '-XX:+UnlockDiagnosticVMOptions',
  '-XX:-BytecodeVerificationRemote',
]

/** Benchmarks get the collector for throughput and the faster header encoding. */
const MEASURED = ['-XX:+UseParallelGC', '-Drocketmq.serialize.type=ROCKETMQ']

interface JavaOptions {
  classPath: string
  main: string
  args: readonly string[]
  /** Folder for the logs and the offsets of clients. */
  home: string
  heap?: string
  /** Marks a measured JVM: it takes the whole heap at its start, and only then is the optimizing compiler enabled. */
  fixedHeap?: boolean
  properties?: Readonly<Record<string, string>>
  /** Further options of a JVM that is not measured. */
  flags?: readonly string[]
}

/** Returns the arguments of `java`. All RocketMQ programs write their logs and local offsets below `user.home`. */
export function javaArguments(options: JavaOptions): string[] {
  const properties = Object.entries(options.properties ?? {}).map(
    ([key, value]) => `-D${key}=${value}`,
  )
  const heap = options.heap ?? '256m'
  const isMeasured = options.fixedHeap === true
  const flags = [
    `-Xms${isMeasured ? heap : '64m'}`,
    `-Xmx${heap}`,
    // The optimizing compiler takes a third of the time of a start, and a process that lives for a minute gains nothing
    // from it.
    `-XX:TieredStopAtLevel=${isMeasured ? 4 : 1}`,
    ...(isMeasured ? MEASURED : [...QUICK_START, ...(options.flags ?? [])]),
    `-Duser.home=${options.home}`,
  ]
  return [
    ...flags,
    ...properties,
    ...MODULES,
    '-cp',
    options.classPath,
    options.main,
    ...options.args,
  ]
}

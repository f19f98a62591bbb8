// The two published packages. Each consists of a workspace package and of the others that it needs.

export interface PublishedPackage {
  /** The name under which users import the package. */
  readonly name: string
  /** The workspace package with the code. Other workspace packages that it imports are bundled with it. */
  readonly source: string
  readonly description: string
  readonly keywords: readonly string[]
  /**
   * Files of packages/ that are loaded by name at run time, such as programs and worker threads. Imports do not lead to
   * them.
   */
  readonly programs: Readonly<Record<string, string>>
  /** Folders and files that are copied unchanged, relative to the workspace package. */
  readonly copied: readonly string[]
  /** The README of the package, relative to scripts/build. */
  readonly readme: string
}

export const PUBLISHED: readonly PublishedPackage[] = [
  {
    name: 'apogee',
    source: 'apogee',
    description: 'A message broker cluster that every RocketMQ client can use unchanged',
    keywords: ['rocketmq', 'message-broker', 'message-queue', 'mq', 'test-server', 'embedded'],
    programs: {
      main: 'apogee/src/main.ts',
      'console-worker': 'apogee/src/console-worker.ts',
      'disk-worker': 'env/src/node/disk-worker.ts',
    },
    copied: ['conf', 'bin/apache-options.js'],
    readme: 'readme/apogee.md',
  },
  {
    name: '@apogee/client',
    source: 'client',
    description:
      'The RocketMQ client for Node.js: producers, consumers and transactions, in TypeScript, without dependencies',
    keywords: ['rocketmq', 'client', 'producer', 'consumer', 'message-queue', 'mq', 'typescript'],
    programs: { 'disk-worker': 'env/src/node/disk-worker.ts' },
    copied: [],
    readme: 'readme/client.md',
  },
]

/** The lowest supported version: the first Node.js with zstd in node:zlib. */
export const LOWEST_NODE = { major: 22, minor: 15 } as const

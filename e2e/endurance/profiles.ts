// The kinds of message and of application in a run.
import type { CommandArguments } from '../harness/client-program.ts'
import type { Fate } from './ledger.ts'

export type Client = 'java' | 'go' | 'grpc'

export interface Kind {
  readonly name: string
  /** The default is all. */
  readonly clients?: readonly Client[]
  /** The default is `consumed`. */
  readonly fate?: Fate
  /** Arguments of the drivers' `publish` command. */
  readonly args?: CommandArguments
  readonly count?: number
  readonly bodyBytes?: number
  readonly delayMs?: number
}

export interface Profile {
  readonly client: Client
  readonly consumer: 'push' | 'ordered' | 'pop' | 'lite-pull' | 'broadcast' | 'simple' | 'lite'
  readonly topicType: 'mixed' | 'priority' | 'lite'
  readonly kinds: readonly Kind[]
}

export const LITE_TOPIC = 'session'

const REMOTING: readonly Client[] = ['java', 'go']
const BASIC: readonly Kind[] = [
  { name: 'plain' },
  { name: 'checked transaction', args: { decisions: 'unknown' } },
  { name: 'committed transaction', args: { decisions: 'commit' } },
  { name: 'rolled-back transaction', args: { decisions: 'rollback' }, fate: 'withdrawn' },
  { name: 'timer', delayMs: 3000 },
  {
    name: 'recalled timer',
    clients: ['grpc'],
    delayMs: 30_000,
    args: { recall: true },
    fate: 'withdrawn',
  },
  { name: 'delay level', clients: REMOTING, args: { delayLevel: 2 } },
  { name: 'one-way', clients: REMOTING, args: { oneway: true }, fate: 'optional' },
  { name: 'batch', clients: REMOTING, count: 2 },
  { name: 'ordered', args: { shardingKey: 0 } },
  { name: 'large', bodyBytes: 200_000 },
]
const WITH_RETRY: readonly Kind[] = [{ name: 'retried', fate: 'retried' }, ...BASIC]
const ALL: readonly Kind[] = [{ name: 'dead letter', fate: 'dead-lettered' }, ...WITH_RETRY]

function profile(
  client: Client,
  consumer: Profile['consumer'],
  all: readonly Kind[],
  topicType: Profile['topicType'] = 'mixed',
): Profile {
  const kinds = all.filter(({ clients }) => clients?.includes(client) ?? true)
  return { client, consumer, topicType, kinds }
}

/** These applications run from the start to the end. */
export const PERMANENT: readonly Profile[] = [
  profile('java', 'push', ALL),
  profile('go', 'push', ALL),
  profile('grpc', 'push', ALL),
]

/** These are created and deleted repeatedly. */
export const TEMPORARY: readonly Profile[] = [
  ...PERMANENT,
  profile('java', 'pop', WITH_RETRY),
  profile('go', 'ordered', WITH_RETRY),
  profile('grpc', 'simple', WITH_RETRY),
  profile('java', 'ordered', WITH_RETRY),
  profile('grpc', 'ordered', WITH_RETRY),
  profile('java', 'lite-pull', BASIC),
  profile('grpc', 'push', [{ name: 'priority', args: { priority: 1 } }], 'priority'),
  profile('java', 'broadcast', BASIC),
  profile('grpc', 'lite', [{ name: 'lite', args: { lite: LITE_TOPIC } }], 'lite'),
]

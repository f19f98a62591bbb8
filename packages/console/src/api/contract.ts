// The JSON API. `npm run generate` turns these types and their comments into openapi.json, against which every input is
// validated. The handlers and the pages are compiled against the same types. A Map travels as an object.
import type {
  AccessRule,
  AccessUser,
  Admin,
  ClusterServers,
  DeadLetterFilter,
  Finding,
  LogPosition,
  MessageFilter,
  NewestQuery,
  Problem,
  QueuePosition,
  RetainedTopic,
  RightQuestion,
} from '@apogee/admin'
import type {
  ClusterHistory,
  DeadLetterCount,
  DeadLetterView,
  DecodeInput,
  DoctorCheck,
  GroupHistory,
  MessageView,
  ReplicaView,
  SessionView,
  TopicFigures,
} from './views.ts'

interface Call<Input, Output> {
  readonly input: Input
  readonly output: Output
}

/** The result of an operation of `admin`. */
type ResultOf<Operation extends (...words: never[]) => unknown> = Awaited<ReturnType<Operation>>
type WithViews<Page> = Omit<Page, 'results'> & { readonly results: readonly MessageView[] }
type Listed<Row> = { readonly results: readonly Row[]; readonly problems: readonly Problem[] }
/** The result of a change. `problems` names the servers that do not have it. */
type Changed = { readonly problems: readonly Problem[] }

type Nothing = Record<never, never>
type Broker = { readonly address: string }
type Topic = { readonly topic: string }
type Group = { readonly group: string }
type User = { readonly user: string }
type Groups = {
  /** @maxItems 100 */
  readonly groups: readonly string[]
}
type Paged = {
  /** @minimum 1 @maximum 500 */
  readonly max?: number
  /** The `next` of the previous answer. */
  readonly cursor?: readonly QueuePosition[]
}
type Times = { readonly beginMs?: number; readonly endMs?: number }
type Decoding = { readonly decode?: DecodeInput }
type Stored = { readonly brokerName: string; readonly offsetMsgId: string }
type Reset = Omit<Parameters<Admin['offsets']['reset']>[0], 'isForce'>
type DeadLetters = Group & Pick<DeadLetterFilter, 'includesResolved' | 'text' | 'asOf'>
type AttributeChanges = {
  /** `+name` sets an attribute, and `-name` with an empty value removes it. @minLength 0 */
  readonly attributes?: Readonly<Record<string, string>>
}
type TopicChange = Topic & {
  /** The only broker to change. Default: all. */
  readonly brokerName?: string
  /** @minimum 1 @maximum 65536 */
  readonly readQueues?: number
  /** @minimum 1 @maximum 65536 */
  readonly writeQueues?: number
  /** 2 allows writing, 4 reading, and 6 both. @maximum 7 */
  readonly perm?: number
  readonly type?: 'normal' | 'fifo' | 'delay' | 'transaction' | 'mixed'
}

/** Calls that need no login. */
export interface SessionCalls {
  /** Tells whether a login is needed, and who is logged in. */
  'session.get': Call<Nothing, SessionView>
  /** Logs in as a user of the cluster, and sets the cookie of the session. */
  'session.login': Call<User & { readonly password: string }, SessionView>
  /** Ends the session. */
  'session.logout': Call<Nothing, SessionView>
}

/** Calls that change nothing. */
export interface Queries {
  /** Tells for each right whether the caller has it. A read-only console grants none. */
  'access.may': Call<
    {
      /** @maxItems 16 */
      readonly rights: readonly RightQuestion[]
    },
    readonly boolean[]
  >
  /** Tells whether the caller lacks Get on the cluster, so that lists contain only its own topics and groups. */
  'access.scope': Call<Nothing, { readonly isRestricted: boolean }>
  /** Returns the latest 1,000 entries of the audit logs of all servers, oldest first. */
  'access.audit': Call<Nothing, ResultOf<Admin['access']['audit']>>
  /** Runs the checks of `apogee doctor`. */
  'doctor.examine': Call<Nothing, readonly DoctorCheck[]>
  /** Returns rates, lag and disks over the last hour. The first call starts the sampling. */
  'history.cluster': Call<Nothing, ClusterHistory>
  /** Returns the lag of a group over the last hour. The first call starts the sampling of its queues. */
  'history.group': Call<Group, GroupHistory>
  /** Returns the brokers' own samples of the last 24 hours. `topic` narrows `sent`; `group` narrows the others. */
  'history.samples': Call<Partial<Topic & Group>, ResultOf<Admin['history']['samples']>>
  /** Returns the latest 1,000 events of each server, plus as many for refused sends, oldest first. */
  'history.events': Call<Nothing, ResultOf<Admin['history']['events']>>
  /** Returns every broker with its role and the state of its replication. */
  'cluster.replicas': Call<Nothing, Listed<ReplicaView>>
  /** Returns the NameServers and the running proxies. */
  'cluster.servers': Call<Nothing, ClusterServers>
  /** Returns the configuration of a registered broker, without its secrets. */
  'brokers.config': Call<{ readonly address: string }, ReadonlyMap<string, string>>
  /** Describes the settings of a registered broker. It is empty for Apache brokers. */
  'brokers.settings': Call<Broker, ResultOf<Admin['brokers']['describeSettings']>>
  /** Returns the producers that are connected. */
  'clients.producers': Call<Nothing, ResultOf<Admin['clients']['allProducers']>>
  /** Returns the members and the subscriptions of these groups. */
  'clients.consumers': Call<Groups, readonly ResultOf<Admin['clients']['consumers']>[]>
  /** Returns every topic. */
  'topics.list': Call<Nothing, ResultOf<Admin['topics']['list']>>
  /** Returns the configuration of a topic at each broker, and that broker's retention period. */
  'topics.describe': Call<Topic, Listed<RetainedTopic>>
  /** Returns the range of each queue of a topic. */
  'topics.stats': Call<Topic, ResultOf<Admin['topics']['stats']>>
  /** Counts the scheduled messages and open transactions of a topic. */
  'topics.waiting': Call<Topic, { readonly count: number; readonly isComplete: boolean }>
  /** Returns the size and the rate of these topics. */
  'topics.figures': Call<
    {
      /** @maxItems 100 */
      readonly topics: readonly string[]
    },
    readonly TopicFigures[]
  >
  /** Tells whether `topics.create` would change a topic that exists, and which messages that would hide. */
  'topics.preview': Call<
    TopicChange,
    Changed & { readonly exists: boolean; readonly loss: string | null }
  >
  /** Returns every group with its lag in each topic. */
  'groups.overview': Call<Nothing, ResultOf<Admin['groups']['overview']>>
  /** Returns the settings of a group on each broker. */
  'groups.describe': Call<Group, ResultOf<Admin['groups']['describe']>>
  /** Returns the progress of a group in each queue. */
  'groups.lag': Call<Group, ResultOf<Admin['groups']['lag']>>
  /** Asks the members of a group for the queues that they own. A key is `topic brokerName queueId`. */
  'groups.owners': Call<Group, ResultOf<Admin['groups']['owners']>>
  /** Finds the causes of a group's lag, as `apogee group why` does. It takes six seconds. */
  'groups.why': Call<
    Group & {
      /** Answers at once, with only those causes for which the group need not be watched. */
      readonly isQuick?: boolean
    },
    Listed<Finding>
  >
  /** Returns what `offsets.reset` would skip or repeat. */
  'offsets.preview': Call<Reset, ResultOf<Admin['offsets']['preview']>>
  /** Returns the newest messages of a topic that match. */
  'search.newest': Call<
    Topic & MessageFilter & Times & Paged & Decoding & Pick<NewestQuery, 'fromOffset'>,
    WithViews<ResultOf<Admin['search']['newest']>>
  >
  /** Returns the messages that have arrived since the previous call, or a sample of them. */
  'search.sample': Call<
    Topic & MessageFilter & Paged & Decoding,
    WithViews<ResultOf<Admin['search']['sample']>>
  >
  /** Finds messages by an id of any kind. */
  'search.byId': Call<
    Partial<Topic> & Decoding & { readonly id: string },
    WithViews<ResultOf<Admin['search']['byId']>>
  >
  /** Finds the newest 500 messages with a key. */
  'search.byKey': Call<
    Topic & Times & Decoding & { readonly key: string },
    WithViews<ResultOf<Admin['messages']['byKey']>>
  >
  /** Lists the messages of a topic that wait for their time or for their transaction. */
  'search.waiting': Call<
    Topic & Decoding & { readonly cursor?: readonly LogPosition[] },
    WithViews<ResultOf<Admin['search']['waiting']>>
  >
  /** Returns one message. */
  'search.at': Call<
    Stored &
      Decoding & {
        /** The body is truncated to so many bytes. Default 262,144. @maximum 67108864 */
        readonly bodyMax?: number
      },
    MessageView
  >
  /** Returns what has happened to a message. */
  'search.timeline': Call<Stored, ResultOf<Admin['search']['timeline']>>
  /** Validates a Protobuf descriptor set, and returns the names of its message types. */
  'protobuf.types': Call<
    {
      /** @contentEncoding base64 @maxLength 2000000 */
      readonly descriptorSet: string
    },
    readonly string[]
  >
  /** Counts the open dead letters of these groups. */
  'deadLetters.count': Call<Groups, readonly DeadLetterCount[]>
  /** Returns the newest dead letters of a group. `total` counts all that match. */
  'deadLetters.newest': Call<
    DeadLetters & Paged & Decoding,
    Listed<DeadLetterView> & {
      readonly total: number
      readonly asOf: NonNullable<DeadLetters['asOf']>
      readonly next: readonly QueuePosition[] | null
    }
  >
  /** Returns every user, without its password. */
  'users.list': Call<Nothing, readonly Omit<AccessUser, 'password'>[]>
  /** Returns the rules of all users. */
  'users.rules': Call<Nothing, ResultOf<Admin['users']['rules']>>
}

/** Calls that change the cluster. A read-only console refuses them. */
export interface Changes {
  /** Changes one key of a registered broker. */
  'brokers.setConfig': Call<
    {
      readonly address: string
      readonly key: string
      /** @minLength 0 */
      readonly value: string
    },
    Changed
  >
  /** Transfers the leadership of a Raft group to a member. */
  'raft.lead': Call<{ readonly brokerName: string; readonly id: string }, Changed>
  /** Creates a topic, or changes the settings that are given. */
  'topics.create': Call<TopicChange & AttributeChanges, Changed>
  /** Deletes a topic with its messages, and the offsets of all groups in it. */
  'topics.delete': Call<Topic, Changed>
  /** Creates a group or changes its attributes, on all brokers unless one is named. */
  'groups.create': Call<Group & AttributeChanges & { readonly brokerName?: string }, Changed>
  /** Skips one message, if it still blocks its queue. */
  'groups.skipMessage': Call<Group & Parameters<Admin['groups']['skipMessage']>[1], Changed>
  /** Deletes a group with its offsets, its retries and its dead letters. */
  'groups.delete': Call<Group, Changed>
  /** Moves the offsets of a group in a topic. */
  'offsets.reset': Call<Reset, ResultOf<Admin['offsets']['reset']>>
  /** Sends one message, with a new id. */
  'messages.send': Call<
    Topic & {
      /** @contentEncoding base64 @maxLength 8000000 */
      readonly body: string
      readonly tag?: string
      readonly keys?: readonly string[]
      /** @maxLength 32767 @minLength 0 */
      readonly properties?: Readonly<Record<string, string>>
      /** Messages with the same message group go to the same queue. */
      readonly messageGroup?: string
      readonly deliverAtMs?: number
      /** The message that this one repeats. Its queue, flag, lite topic, priority and trace context are kept. */
      readonly original?: Stored
    },
    ResultOf<Admin['messages']['send']> & { readonly msgId: string }
  >
  /** Resends dead letters, or marks them as resolved. Each line of the answer is a page of outcomes. */
  'deadLetters.resolve': Call<
    DeadLetters & {
      /** The receivers: only the `group`, every group of the `topic`, or `nobody`. */
      readonly to: 'group' | 'topic' | 'nobody'
      /** The dead letters to resolve. Default: all that match. */
      readonly positions?: readonly QueuePosition[]
      /** At most so many, the oldest of each broker first. */
      readonly max?: number
    },
    AsyncIterable<
      ResultOf<Admin['deadLetters']['resolve']> extends AsyncGenerator<infer Page>
        ? Page & { readonly total: number }
        : never
    >
  >
  /** Creates a user. */
  'users.create': Call<User & { readonly password: string; readonly isSuper?: boolean }, Changed>
  /** Changes the members that are given. A new password replaces the old one at once. */
  'users.update': Call<
    User & { readonly password?: string; readonly isSuper?: boolean; readonly isEnabled?: boolean },
    Changed
  >
  /** Deletes a user with its rules. */
  'users.delete': Call<User, Changed>
  /** Replaces the rules that a user has for the resources of these rules. */
  'users.setRules': Call<User & { readonly rules: readonly AccessRule[] }, Changed>
  /** Deletes the rules of a user for these resources. */
  'users.deleteRules': Call<User & { readonly resources: readonly string[] }, Changed>
  /** Adds the rights of roles to those of a user, as `apogee access grant` does. */
  'access.grant': Call<User & { readonly rights: Parameters<Admin['access']['grant']>[1] }, Changed>
}

export type Calls = SessionCalls & Queries & Changes

// Reads the command line, which is the same for all load programs.
import { parseArgs } from 'node:util'
import { BROKER_NAME } from '../candidates/candidate.ts'
import type { HeaderForm } from './frames.ts'

const DEFAULTS = {
  host: '127.0.0.1',
  port: '10911',
  connections: '1',
  inflight: '64',
  size: '1024',
  seconds: '5',
  warmup: '2',
  topic: 'BenchTopic',
  topics: '1',
  queues: '4',
  rate: '0',
  form: 'binary',
  protocol: 'remoting',
  'server-pid': '0',
  consumers: '1',
  broker: BROKER_NAME as string,
  'name-broker': '0',
  bytes: '0',
  'pull-port': '0',
  batch: '0',
  user: '',
  keys: '0',
  tls: '0',
  group: '',
  'group-pids': '',
} as const

export type LoadOptionName = keyof typeof DEFAULTS

export interface LoadOptions {
  host: string
  port: number
  connections: number
  /** Sends in flight on each connection. */
  inFlight: number
  bodySize: number
  seconds: number
  warmupSeconds: number
  topic: string
  topics: number
  queues: number
  /** Messages per second over all connections; 0 sends as fast as the server answers. */
  rate: number
  form: HeaderForm
  /** With `nats`, a load uses one JetStream stream in place of topics and queues. */
  protocol: 'remoting' | 'nats'
  /** Id of the process whose CPU time and memory are measured; 0 for none. */
  serverPid: number
  consumers: number
  brokerName: string
  /** Whether sends name the broker, as a proxy requires. */
  namesBroker: boolean
  /** Stops after this many bytes instead of after `seconds`; 0 stops by time. */
  bytes: number
  /** The port to pull from, for example that of a slave; 0 pulls from the port that gets the sends. */
  pullPort: number
  /** Whether one request acknowledges several messages. */
  batch: boolean
  /** The user as which sends are signed, with BENCH_PASSWORD; empty for unsigned sends. It needs `keys`. */
  user: string
  /** With a number above 0, each queue gets this many different messages in turn, which are made in advance. */
  keys: number
  tls: boolean
  /** The consumer group that reads while turn-load sends; empty for none. */
  group: string
  /** The processes of all replicas. If there are any, the load reports their total CPU time. */
  groupPids: number[]
}

export function loadOptions(): LoadOptions {
  const options = Object.fromEntries(
    Object.entries(DEFAULTS).map(([name, value]) => [
      name,
      { type: 'string' as const, default: value },
    ]),
  )
  const values = parseArgs({ options }).values as Record<LoadOptionName, string>
  const number = (name: LoadOptionName): number => {
    const value = Number(values[name])
    if (!Number.isFinite(value) || value < 0)
      throw new Error(`--${name}: not a number of at least 0`)
    return value
  }
  if (values.form !== 'binary' && values.form !== 'json') throw new Error('--form: binary or json')
  if (values.protocol !== 'remoting' && values.protocol !== 'nats')
    throw new Error('--protocol: remoting or nats')
  if (values.user !== '' && number('keys') === 0) throw new Error('--user needs --keys')
  return {
    host: values.host,
    port: number('port'),
    connections: number('connections'),
    inFlight: number('inflight'),
    bodySize: number('size'),
    seconds: number('seconds'),
    warmupSeconds: number('warmup'),
    topic: values.topic,
    topics: number('topics'),
    queues: number('queues'),
    rate: number('rate'),
    form: values.form,
    protocol: values.protocol,
    serverPid: number('server-pid'),
    consumers: number('consumers'),
    brokerName: values.broker,
    namesBroker: number('name-broker') > 0,
    bytes: number('bytes'),
    pullPort: number('pull-port') || number('port'),
    batch: number('batch') > 0,
    user: values.user,
    keys: number('keys'),
    tls: number('tls') > 0,
    group: values.group,
    groupPids: values['group-pids'].split(',').filter(Boolean).map(Number),
  }
}

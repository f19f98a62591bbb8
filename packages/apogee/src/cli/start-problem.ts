// Explains why a server cannot start beside another one, and shows a command that can.
import { shellWord } from '@apogee/base'
import type { CliIo } from './io.ts'

export interface StartProblem {
  readonly message: string
  readonly hint: string
}

/** For each server command: the options that set its ports and its store, with values for a server beside another one. */
const BESIDE: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  start: { '--namesrv-port': '0', '--port': '0', '--store': 'store-2' },
  broker: { '--port': '0', '--store': 'store-2' },
  namesrv: { '--port': '0' },
  proxy: { '--port': '0' },
}

/** The ports that a broker opens although its configuration does not name them, by a part of the error message. */
const DERIVED_PORTS = [
  [
    'VIP channel',
    'it is the VIP channel port of this broker, listenPort - 2',
    'choose a listenPort that is at least 10 away from those of other brokers on this machine',
  ],
  [
    'haListenPort',
    'it is the replication port of this broker, haListenPort (by default listenPort + 1)',
    'give each broker on this machine its own haListenPort',
  ],
  [
    'dLegerClientPort',
    'it is the stable-address port of this broker, dLegerClientPort (by default listenPort + 4)',
    'give each member on this machine its own dLegerClientPort',
  ],
] as const

/** Explains an error of a start. Returns null when a port or store in use is not the cause, and for other commands. */
export function startProblem(error: unknown, io: Pick<CliIo, 'words'>): StartProblem | null {
  const [command = '', ...rest] = io.words ?? []
  const beside = BESIDE[command]
  const { cause, code } = (error ?? {}) as { cause?: Partial<ListenError>; code?: unknown }
  if (beside === undefined) return null
  if (code === 'STORE_LOCKED') {
    const message = (error as Error).message
    if (rest.includes('--print-log-end')) {
      return { message, hint: 'stop the broker first: its commit log changes while it is running' }
    }
    const store = { '--store': 'store-2' }
    return {
      message,
      hint: `use the running broker, or stop it first; ${again(command, rest, store)} starts with a separate, empty store`,
    }
  }
  if (cause?.code !== 'EADDRINUSE') return null
  if (code === 'RAFT_BIND_FAILED') {
    return {
      message: `port ${cause.port} on ${cause.address}, this broker's entry in dLegerPeers, is in use`,
      hint: 'choose an unused port in dLegerPeers; it must also differ from listenPort',
    }
  }
  const message = `port ${cause.port} on ${cause.address} is in use by another program`
  const derived = DERIVED_PORTS.find(([mark]) => (error as Error).message.includes(mark))
  if (derived !== undefined) return { message: `${message}; ${derived[1]}`, hint: derived[2] }
  if (code === 'PROXY_BIND_FAILED') {
    return { message, hint: 'set remotingListenPort to another port, or to 0 for any free port' }
  }
  if (code === 'GRPC_BIND_FAILED' && command !== 'proxy') {
    return {
      message,
      hint: 'set grpcServerPort to another port, to 0 for any free port, or to -1 to disable gRPC',
    }
  }
  if (code === 'HTTP_BIND_FAILED' && (error as Error).message.includes('metricsPromExporterPort')) {
    return {
      message,
      hint: 'with metricsExporterType=PROM, each server on a machine needs a different metricsPromExporterPort',
    }
  }
  const options = code === 'HTTP_BIND_FAILED' ? { '--http-port': '0' } : beside
  const hint = `is \`apogee ${command}\` already running? ${again(command, rest, options)} starts a second instance on free ports`
  return { message, hint }
}

interface ListenError {
  readonly code: string
  readonly address: string
  readonly port: number
}

const SECRET_SETTING =
  /^((?:--set=)?\w*(?:secret|credentials|authenticationUser|header|proxyConfig)=)(?!\$\{).*/is

/** Hides the value of a secret key behind `--set`, unless it is a reference. */
function withoutSecret(word: string): string {
  return word.replace(SECRET_SETTING, '$1…')
}

/** Returns the command with other values for some of its options. */
function again(
  command: string,
  words: readonly string[],
  options: Readonly<Record<string, string>>,
): string {
  const kept = words.filter((word, place) => {
    const before = words[place - 1]
    const isValue = before !== undefined && Object.hasOwn(options, before)
    return !isValue && !Object.hasOwn(options, word.split('=')[0]!)
  })
  const changed = Object.entries(options).flat()
  return `\`apogee ${[command, ...kept.map(withoutSecret), ...changed].map(shellWord).join(' ')}\``
}

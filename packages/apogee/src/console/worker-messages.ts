// The messages between a server's main thread and the thread of its console. The main thread asks, and gets one answer to
// each message but `abort` and `setup`.
import type { ConsoleRequest, ConsoleResponse, ConsoleSettings } from '@apogee/console'
import type { TlsIdentity } from '@apogee/env'
import type { ConnectTls } from '../tls/tls-net.ts'

/** The data with which the thread starts. */
export interface ConsoleSetup {
  readonly settings: ConsoleSettings
  readonly nameservers: readonly string[]
  /** The options for connections to the cluster; null when TLS between servers is off. */
  readonly clientTls: ConnectTls | null
  /** The certificate of a server that takes only TLS; null for any other. */
  readonly requiredTls: TlsIdentity | null
  /** The ports of this process. Its certificate need not name loopback or a bind address, so it is not verified there. */
  readonly ownPorts: readonly { readonly host: string; readonly ports: readonly number[] }[]
}

export type ToWorker =
  | { readonly id: number; readonly kind: 'request'; readonly request: ConsoleRequest }
  /** Asks for the next chunk of a streamed body. */
  | { readonly id: number; readonly kind: 'next' }
  | { readonly id: number; readonly kind: 'abort' }
  | { readonly kind: 'setup'; readonly setup: ConsoleSetup }

export interface WorkerAnswer {
  readonly id: number
  /** Only in the answer to a request. */
  readonly head?: Omit<ConsoleResponse, 'body'>
  readonly chunk: Uint8Array
  readonly isLast: boolean
}

export type FromWorker = WorkerAnswer | { readonly bug: unknown }

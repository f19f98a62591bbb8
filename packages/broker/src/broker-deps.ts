import type { ApogeeError, Logger } from '@apogee/base'
import type { ConnectOptions, Env, TlsIdentity } from '@apogee/env'
import type { AccessFacts } from '@apogee/protocol'
import type { BrokerMachine } from './broker-options.ts'
import type { Shortening } from './replication/shortening/plan-shortening.ts'
import type { TailRecoveryDeps } from './replication/tail-recovery.ts'

export interface BrokerDeps {
  env: Env
  log: Logger
  machine?: BrokerMachine
  /**
   * Enables TLS on both ports, beside plain text: the first byte of a connection tells which it is. Called for each
   * handshake, so that certificates can be replaced while the broker runs.
   */
  tls?: () => TlsIdentity | null
  /** TLS options of the connections to NameServers and other brokers; they are used whatever `useTLS` says. */
  clientTls?: NonNullable<ConnectOptions['tls']>
  /**
   * Saves configuration changes made at runtime (request code 25) for the next start. Resolves to null, or to the reason
   * why it failed. Without this function such changes last until the broker stops.
   */
  keepConfig?: (changes: ReadonlyMap<string, string>) => Promise<string | null>
  /** The VIP port to keep in a restart. After a start with listenPort=0, it is unrelated to the main port. */
  fastPort?: number | undefined
  /** Records events and samples. Simulations omit it, because timers and files change the course of a seed. */
  keepsHistory?: boolean
  /** Lets a new store choose its file sizes by its volume and its replicas. Embedded clusters omit it. */
  fitsVolume?: boolean
  /** Runs a DiskWatch on a slave or Raft member. Simulations omit it, like `keepsHistory`. */
  watchesDisk?: boolean
  /** Whether namesrvAddr names only a NameServer of this process. A rehearsal store requires that. */
  hasOwnNameServer?: boolean
  /** The facts for GET_ACCESS_STATUS that only the process knows. */
  accessFacts?: () => Partial<AccessFacts>
}

/** The dependencies of the broker, with the callbacks that the services need while they are made. */
export interface StartDeps extends BrokerDeps {
  /** Restarts the broker in place. If a reason is given, the log is shortened while the broker is stopped. */
  restart: (shortening?: Shortening) => void
  /** See TailRecoveryDeps. */
  answer: TailRecoveryDeps['answer']
  /** The broker cannot keep its guarantees any more. */
  failed: (error: ApogeeError) => void
}

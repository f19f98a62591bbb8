import type { Admin } from '@apogee/admin'
import type { SharedLists } from './shared-lists.ts'
import type { ClusterHistory, GroupHistory } from './views.ts'

/** Somebody who uses the console. */
export interface Caller {
  /** Signs with the keys of the user, so that the cluster decides about every request. */
  readonly admin: Admin
  /** Null without access control. */
  readonly user: string | null
  /** False once the session has ended. */
  isCurrent(): boolean
}

export interface CallContext extends Caller {
  /** Aborted when the client has gone. */
  readonly signal: AbortSignal
  readonly isReadOnly: boolean
  readonly lists: SharedLists
  readonly history: {
    ofCluster(caller: Caller): Promise<ClusterHistory>
    ofGroup(caller: Caller, group: string): Promise<GroupHistory>
  }
  /** Returns the IP addresses of this machine. */
  readonly ownHosts: () => readonly string[]
  readonly newMessageId: () => string
}

/** The implementation of a part of the contract. */
export type Handlers<Calls> = {
  readonly [Name in keyof Calls]: Calls[Name] extends { input: infer Input; output: infer Output }
    ? (context: CallContext, input: Input) => Promise<Output>
    : never
}

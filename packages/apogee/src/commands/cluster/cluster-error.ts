import { ApogeeError } from '@apogee/base'
import { ExitCode } from '../../cli/exit-codes.ts'

/** Stable codes of `apogee cluster`. */
export type ClusterErrorCode =
  /**
   * A mode that this version does not support. This version supports all modes; the code remains so that programs that
   * compare with it still compile.
   */
  | 'CLUSTER_MODE_UNSUPPORTED'
  /** Options that do not go together, or do not fit what the folder holds. */
  | 'CLUSTER_OPTION_INVALID'
  /** There is no cluster in the folder, or a configuration in it that cannot be used. */
  | 'CLUSTER_FOLDER'
  /** The cluster has no node of this name. */
  | 'CLUSTER_NODE_NOT_FOUND'
  /** The node does not run, or it runs already. */
  | 'CLUSTER_NODE_STATE'
  /** A node ended before it served, or did not serve in time; its log says why. */
  | 'CLUSTER_NODE_FAILED'
  /** Ports that the plan needs are taken. */
  | 'CLUSTER_PORT_IN_USE'
  /** A new master does not have the topics and groups yet; `add-master` must be repeated. */
  | 'CLUSTER_MASTER_INCOMPLETE'
  /** `generate` would replace a file that was edited, or that it did not write. */
  | 'CLUSTER_FILE_EDITED'

const EXIT_CODES: Readonly<Record<ClusterErrorCode, ExitCode>> = {
  CLUSTER_MODE_UNSUPPORTED: ExitCode.CONFIG,
  CLUSTER_OPTION_INVALID: ExitCode.USAGE,
  CLUSTER_FOLDER: ExitCode.CONFIG,
  CLUSTER_NODE_NOT_FOUND: ExitCode.USAGE,
  CLUSTER_NODE_STATE: ExitCode.FAILURE,
  CLUSTER_NODE_FAILED: ExitCode.FAILURE,
  CLUSTER_PORT_IN_USE: ExitCode.FAILURE,
  CLUSTER_MASTER_INCOMPLETE: ExitCode.FAILURE,
  CLUSTER_FILE_EDITED: ExitCode.FAILURE,
}

/** An error of `apogee cluster`. */
export class ClusterError extends ApogeeError {
  declare readonly code: ClusterErrorCode
  readonly hint: string | null
  readonly exitCode: ExitCode

  constructor(
    code: ClusterErrorCode,
    message: string,
    details: { hint?: string; cause?: unknown; exitCode?: ExitCode } = {},
  ) {
    super(code, message, 'cause' in details ? { cause: details.cause } : undefined)
    this.hint = details.hint ?? null
    this.exitCode = details.exitCode ?? EXIT_CODES[code]
  }
}

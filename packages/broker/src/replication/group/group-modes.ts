import { MessageRequestModeSerializeWrapper } from '@apogee/protocol'
import type { MessageRequestModes } from '../../subscription/message-request-modes.ts'
import { type ControlLog, decode, type ReplicatedTable, textOf } from './control-log.ts'

/**
 * How the consumer groups of a Raft group receive messages.
 *
 *     modes    all entries, in the form of messageRequestMode.json
 */
export class GroupModes implements ReplicatedTable {
  readonly kinds: ReplicatedTable['kinds'] = {
    modes: {
      apply: ({ json }) => this.modes.replaceAll(decode(MessageRequestModeSerializeWrapper, json)),
    },
  }
  private readonly modes: MessageRequestModes
  private readonly log: ControlLog

  constructor(modes: MessageRequestModes, log: ControlLog) {
    this.modes = modes
    this.log = log
    modes.onChange(() => {
      if (log.isRecording()) this.snapshot()
    })
  }

  snapshot(): Iterable<void> {
    this.log.writeChange('modes', textOf(MessageRequestModeSerializeWrapper, this.modes.wrapper))
    return []
  }
}

import { clientTraits, type Frame, RequestCode, ResponseCode } from '@apogee/protocol'

/**
 * The pending requests of one client that must get no response if they fail. The Go client takes every response to
 * CONSUMER_SEND_MSG_BACK for a success, and commits past the message. Only after a timeout does it keep and retry it.
 */
export class WithheldFailures {
  /** The limits on unanswered requests bound their number. */
  private opaques: Set<number> | null = null

  received(frame: Frame): void {
    if (frame.code !== RequestCode.CONSUMER_SEND_MSG_BACK) return
    if (frame.isResponse || frame.isOneway) return
    if (!clientTraits(frame.language, frame.version).ignoresSendBackErrors) return
    this.opaques ??= new Set()
    this.opaques.add(frame.opaque)
  }

  /** Forgets a request, and returns whether its response must be dropped. */
  drops(opaque: number, responseCode: number): boolean {
    return this.opaques?.delete(opaque) === true && responseCode !== ResponseCode.SUCCESS
  }
}

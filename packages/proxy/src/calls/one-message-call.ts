import type { Malformed } from '@apogee/base'
import { type GrpcCall, type GrpcReceiver, GrpcStatus } from '../grpc-call.ts'

/** A call to which the client sends one message. Further ones are ignored. */
export abstract class OneMessageCall implements GrpcReceiver {
  readonly call: GrpcCall
  private hasMessage = false

  constructor(call: GrpcCall) {
    this.call = call
  }

  get takesOneMessage(): boolean {
    return true
  }

  message(bytes: Buffer): void {
    if (this.hasMessage) return
    this.hasMessage = true
    this.take(bytes)
  }

  finished(): void {
    if (!this.hasMessage) this.call.end(GrpcStatus.INTERNAL, 'the call has no message')
  }

  /** Takes the message. Must not throw. */
  protected abstract take(bytes: Buffer): void

  protected endMalformed({ detail }: Malformed): void {
    this.call.end(GrpcStatus.INTERNAL, `the message is malformed: ${detail}`)
  }
}

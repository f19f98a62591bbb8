import { logUnexpected } from '../calls/unary.ts'
import { type GrpcMethod, type GrpcReceiver, type GrpcService, GrpcStatus } from '../grpc-call.ts'
import { GuardedCall, type GuardedMethod } from './guarded-call.ts'
import { METHOD_ACCESS } from './method-access.ts'

/** Returns the same methods behind access control, which checks each message of a client before its method gets it. */
export function guardedService(
  service: GrpcService,
  deps: Pick<GuardedMethod, 'access' | 'names' | 'log'>,
): GrpcService {
  const guarded = new Map<string, GrpcMethod>()
  for (const [path, start] of service) {
    const name = path.slice(path.lastIndexOf('/') + 1)
    const method: GuardedMethod = { ...deps, name, declared: METHOD_ACCESS.get(name) }
    guarded.set(path, (plain) => {
      const call = new GuardedCall(plain, method)
      const receiver = start(call)
      // The server keeps track of the delivery only for receivers that have `lost`.
      const Receiver = receiver.lost === undefined ? GuardedReceiver : LosingReceiver
      return new Receiver(call, receiver, method)
    })
  }
  return guarded
}

class GuardedReceiver implements GrpcReceiver {
  protected readonly receiver: GrpcReceiver
  private readonly call: GuardedCall
  private readonly method: GuardedMethod
  /** The only message of the call waits for the latest users and rules. */
  private isWaiting = false

  constructor(call: GuardedCall, receiver: GrpcReceiver, method: GuardedMethod) {
    this.method = method
    this.call = call
    this.receiver = receiver
  }

  get takesOneMessage(): boolean {
    return this.receiver.takesOneMessage === true
  }

  message(bytes: Buffer): void {
    if (this.isWaiting) return
    // The messages of a stream do not wait, because the server does not count their memory.
    const canWait = this.takesOneMessage && this.method.access.refresh !== undefined
    const verdict = this.call.judge(bytes, canWait)
    if (verdict === 'admitted') this.receiver.message(bytes)
    else if (verdict === 'doubtful') void this.judgeAgain(bytes)
  }

  finished(): void {
    if (!this.isWaiting) this.receiver.finished?.()
  }

  drained(): void {
    this.receiver.drained?.()
  }

  closed(): void {
    this.receiver.closed?.()
  }

  private async judgeAgain(bytes: Buffer): Promise<void> {
    const { call, method } = this
    this.isWaiting = true
    try {
      await method.access.refresh?.()
      if (call.open && call.judge(bytes, false) === 'admitted') this.receiver.message(bytes)
    } catch (error) {
      logUnexpected(method.log, error)
      call.end(GrpcStatus.INTERNAL, 'the method has failed')
    }
  }
}

class LosingReceiver extends GuardedReceiver {
  lost(): void {
    this.receiver.lost?.()
  }
}

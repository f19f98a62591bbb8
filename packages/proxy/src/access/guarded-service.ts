import type { Names } from '../calls/names.ts'
import type { GrpcMethod, GrpcReceiver, GrpcService } from '../grpc-call.ts'
import { GuardedCall, type GuardedMethod, type ProxyAccess } from './guarded-call.ts'
import { METHOD_ACCESS } from './method-access.ts'

/** Returns the same methods behind access control, which checks each message of a client before its method gets it. */
export function guardedService(
  service: GrpcService,
  access: ProxyAccess,
  names: Names,
): GrpcService {
  const guarded = new Map<string, GrpcMethod>()
  for (const [path, start] of service) {
    const name = path.slice(path.lastIndexOf('/') + 1)
    const method: GuardedMethod = { access, names, name, declared: METHOD_ACCESS.get(name) }
    guarded.set(path, (plain) => {
      const call = new GuardedCall(plain, method)
      const receiver = start(call)
      // The server keeps track of the delivery only for receivers that have `lost`.
      const Receiver = receiver.lost === undefined ? GuardedReceiver : LosingReceiver
      return new Receiver(call, receiver)
    })
  }
  return guarded
}

class GuardedReceiver implements GrpcReceiver {
  protected readonly receiver: GrpcReceiver
  private readonly call: GuardedCall

  constructor(call: GuardedCall, receiver: GrpcReceiver) {
    this.call = call
    this.receiver = receiver
  }

  get takesOneMessage(): boolean {
    return this.receiver.takesOneMessage === true
  }

  message(bytes: Buffer): void {
    if (this.call.admits(bytes)) this.receiver.message(bytes)
  }

  finished(): void {
    this.receiver.finished?.()
  }

  drained(): void {
    this.receiver.drained?.()
  }

  closed(): void {
    this.receiver.closed?.()
  }
}

class LosingReceiver extends GuardedReceiver {
  lost(): void {
    this.receiver.lost?.()
  }
}

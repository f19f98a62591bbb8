import type { Clock } from '@apogee/env'
import type { ExtFields } from '@apogee/protocol'
import type { Response } from '@apogee/remoting'
import type { GrpcCall } from '../grpc-call.ts'
import type { Remote } from '../remote/remote.ts'
import { withSender } from '../remote/sender-fields.ts'
import type { Topics } from '../routes/topics.ts'
import type { MasterCall, MasterCalls } from './master-calls.ts'

export interface AskMasterDeps {
  readonly clock: Clock
  readonly masters: MasterCalls
  readonly remote: Remote
  readonly topics: Topics
}

interface MasterRequest {
  readonly topic: string
  /** A broker whose address `Topics` knows. */
  readonly brokerName: string
  readonly code: number
  readonly fields: ExtFields
}

/** Like `Remote.ask`, but waits for an election. The request must be idempotent. */
export function askMaster(
  { clock, masters, remote, topics }: AskMasterDeps,
  call: GrpcCall,
  { brokerName, code, fields, topic }: MasterRequest,
): Promise<Response> {
  return new Promise((resolve, refuse) => {
    const target = { brokerName, address: '' }
    const attempt = (): void => {
      target.address = topics.knownAddress(brokerName)!
      const answer = remote.ask(target.address, code, withSender(fields, call.sender))
      topics.orRefresh(topic, answer).then(
        (response) => {
          masters.succeeded(one)
          resolve(response)
        },
        (error) => masters.failed(one, error),
      )
    }
    const sequence = masters.nextSequence()
    const sinceMs = clock.monotonicMs()
    const one: MasterCall = { attempt, brokerName, call, refuse, sequence, sinceMs, target, topic }
    masters.submit(one)
  })
}

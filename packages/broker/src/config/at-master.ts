import { ResponseCode } from '@apogee/protocol'
import type { RequestFacts } from '@apogee/remoting'

const { SERVICE_NOT_AVAILABLE, SLAVE_NOT_AVAILABLE, SYSTEM_ERROR } = ResponseCode

type Refusal = NonNullable<RequestFacts['masterOnly']>

/** The refusals that handlers declare as `masterOnly`, by the kind of their request. */
export const AT_MASTER: Readonly<
  Record<'send' | 'recall' | 'transaction' | 'pop' | 'lock' | 'tables' | 'offsets', Refusal>
> = {
  send: { code: SERVICE_NOT_AVAILABLE, explanation: 'messages are sent to its master' },
  recall: { code: SLAVE_NOT_AVAILABLE, explanation: 'messages are recalled at its master' },
  transaction: { code: SERVICE_NOT_AVAILABLE, explanation: 'transactions are ended at its master' },
  pop: { code: SERVICE_NOT_AVAILABLE, explanation: 'messages are received by POP from its master' },
  lock: { code: SERVICE_NOT_AVAILABLE, explanation: 'queues are locked at its master' },
  tables: {
    code: SYSTEM_ERROR,
    explanation: 'topics and groups are changed at its master, which it follows',
  },
  offsets: {
    code: SYSTEM_ERROR,
    explanation: 'offsets are reset and copied at its master, which it follows',
  },
}

import { describe } from 'node:test'
import { history } from './script.ts'

/** a1 is down during the recreation, and then serves the deleted topic while it is alone. */
const RECREATION = ['recreate the topic', 'send', 'consume', 'send']

describe('a consumer that has read a deleted topic at a stale Raft member is rewound', () => {
  history('witness', 'degraded', [...RECREATION, 'stop a0', 'start a1', 'consume'])
  history('raft', 'filled', ['cut the links of a1', ...RECREATION, 'stop a0', 'stop a2', 'consume'])
})

describe('a consumer that has read a deleted topic is rewound even if the master restarts before the consumer returns', () => {
  const steps = [...RECREATION, 'stop a0', 'start a1', 'consume', 'start a0']
  history('witness', 'degraded', [...steps, 'restart all'])
  history('async', 'degraded', [...steps, 'promote a1'])
})

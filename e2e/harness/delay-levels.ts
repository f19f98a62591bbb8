import type { BrokerConf } from './target.ts'

/** A delay level that outlasts every test. Messages that are sent later overtake it on a machine of any speed. */
export const ONE_HOUR_LEVEL = 18

/** Level 2 is three seconds, the last level is one hour, and all others are one second. */
export const delayConf: BrokerConf = { messageDelayLevel: `1s 3s ${'1s '.repeat(15)}1h` }

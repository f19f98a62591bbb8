/** Why consumers cannot see a stored message yet. */
export type WaitingFor = 'delivery-time' | 'delay-level' | 'transaction'

/** Apogee only: the properties that a broker adds to a waiting message when a search finds it. They are never stored. */
export const WaitingProperty = {
  /** A WaitingFor. */
  FOR: 'APOGEE_WAITING_FOR',
  /** Wall time of the delivery, ms. A transaction has none. */
  UNTIL_MS: 'APOGEE_WAITING_UNTIL_MS',
} as const

/** Only records below `belowOffset` of the commit log are listed. */
export const ListWaitingRequestHeader = { topic: 'string', belowOffset: 'long?' } as const

/** `restBelowOffset` is the `belowOffset` of the next request; 0 when the list is complete. */
export const ListWaitingResponseHeader = { restBelowOffset: 'long' } as const

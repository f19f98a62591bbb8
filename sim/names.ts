export const TOPIC = 'orders'
export const QUEUES = 4
/**
 * Each group reads all messages. `any` reads them in any order and sometimes refuses one; `keys` reads them in the order of
 * their sharding keys; `popped` receives some messages at a time, and acknowledges each of them. Only some clusters have
 * `popped`.
 */
export const GROUPS = { any: 'any-order', keys: 'key-order', popped: 'popped' } as const
/** A group that reads nothing, and only commits offsets. */
export const COMMITTER = 'committer'

/** Returns the name of a message, `producer/number`. Its body begins with the name, and may go on with spaces. */
export function nameOf(body: Uint8Array): string {
  return Buffer.from(body.subarray(0, 32)).toString().trimEnd()
}

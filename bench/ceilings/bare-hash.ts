import { hash } from 'node:crypto'

/** An HMAC of a 1 KiB send hashes at least the body, 100 bytes of fields, and one block for the inner digest. */
const CONTENT = Buffer.alloc(1024 + 100 + 64)

/** Does only the hashing that a signature needs, in the cheapest call that Node.js offers. */
export function bareHash(): string {
  return hash('sha1', CONTENT, 'latin1')
}

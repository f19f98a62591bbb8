// HMAC-SHA1 (RFC 2104) of small inputs, with one call into node:crypto. An Hmac object costs more than the hashing itself.
import { hash } from 'node:crypto'
import { outerHash, outerState } from './outer-hash.ts'

/** Size of a block of SHA-1. */
export const HMAC_BLOCK = 64
/** Number of 32-bit words in a digest. */
export const HMAC_WORDS = 5
/** Largest `end` for `HmacInput.digest`. Larger inputs use an Hmac object, which needs no copy. */
export const HMAC_INPUT_MAX: number = 8 * 1024

/** A password, with its two padded blocks. */
export class HmacKey {
  readonly password: string
  readonly inner: Buffer
  readonly outer: Int32Array

  constructor(password: string) {
    const bytes = Buffer.from(password)
    const block = Buffer.alloc(HMAC_BLOCK)
    block.set(bytes.length > HMAC_BLOCK ? hash('sha1', bytes, 'buffer') : bytes)
    this.password = password
    this.inner = Buffer.from(block.map((byte) => byte ^ 0x36))
    this.outer = outerState(Buffer.from(block.map((byte) => byte ^ 0x5c)))
  }
}

/**
 * A reusable buffer for the content to sign.
 *
 *   bytes:  | inner block of the key | content, which the caller writes at HMAC_BLOCK |
 */
export class HmacInput {
  readonly bytes: Buffer
  /** Views of the start of `bytes`, by their length. */
  private readonly views = new Array<Buffer | undefined>(HMAC_INPUT_MAX + 1)
  private keyInBytes: HmacKey | null = null

  constructor(size: number = HMAC_INPUT_MAX) {
    this.bytes = Buffer.alloc(size)
  }

  /** Writes the HMAC of the content before `end` into `mac`. */
  digest(key: HmacKey, end: number, mac: Int32Array): void {
    if (key !== this.keyInBytes) this.bytes.set(key.inner)
    this.keyInBytes = key
    this.views[end] ??= this.bytes.subarray(0, end)
    outerHash(key.outer, hash('sha1', this.views[end], 'latin1'), mac)
  }
}

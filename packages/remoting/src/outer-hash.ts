// The outer hash of HMAC-SHA1 (RFC 2104, FIPS 180-4). With the state after the block of the key at hand, it is a single
// block of SHA-1, which takes a third of the time of a call into node:crypto.

const WORDS = 5
const BLOCK_WORDS = 16
const ROUNDS = 80
const INITIAL = Int32Array.of(0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0)
/** The outer hash covers the block of the key and the inner digest. */
const HASHED_BITS = (64 + 20) * 8

const schedule = new Int32Array(ROUNDS)

/** Returns the state of SHA-1 after the outer block of a key. */
export function outerState(block: Buffer): Int32Array {
  for (let i = 0; i < BLOCK_WORDS; i++) schedule[i] = block.readInt32BE(i * 4)
  const state = new Int32Array(WORDS)
  compress(INITIAL, state)
  return state
}

/** Writes the five words of the HMAC into `mac`. `innerDigest` has one byte in each character. */
export function outerHash(state: Int32Array, innerDigest: string, mac: Int32Array): void {
  for (let i = 0; i < WORDS; i++) {
    const high = (innerDigest.charCodeAt(i * 4) << 24) | (innerDigest.charCodeAt(i * 4 + 1) << 16)
    schedule[i] =
      high | (innerDigest.charCodeAt(i * 4 + 2) << 8) | innerDigest.charCodeAt(i * 4 + 3)
  }
  schedule[WORDS] = 1 << 31
  for (let i = WORDS + 1; i < BLOCK_WORDS - 1; i++) schedule[i] = 0
  schedule[BLOCK_WORDS - 1] = HASHED_BITS
  compress(state, mac)
}

/** Hashes the block in the first words of `schedule`. No branch and no index depends on the data. */
function compress(from: Int32Array, to: Int32Array): void {
  const w = schedule
  let a = from[0]!
  let b = from[1]!
  let c = from[2]!
  let d = from[3]!
  let e = from[4]!
  for (let i = 0; i < ROUNDS; i++) {
    if (i >= BLOCK_WORDS) {
      const mixed = w[i - 3]! ^ w[i - 8]! ^ w[i - 14]! ^ w[i - 16]!
      w[i] = (mixed << 1) | (mixed >>> 31)
    }
    let f: number
    if (i < 20) f = ((d ^ (b & (c ^ d))) + 0x5a827999) | 0
    else if (i < 40) f = ((b ^ c ^ d) + 0x6ed9eba1) | 0
    else if (i < 60) f = (((b & c) | (d & (b | c))) + (0x8f1bbcdc | 0)) | 0
    else f = ((b ^ c ^ d) + (0xca62c1d6 | 0)) | 0
    const next = (((a << 5) | (a >>> 27)) + f + e + w[i]!) | 0
    e = d
    d = c
    c = (b << 30) | (b >>> 2)
    b = a
    a = next
  }
  to[0] = from[0]! + a
  to[1] = from[1]! + b
  to[2] = from[2]! + c
  to[3] = from[3]! + d
  to[4] = from[4]! + e
}

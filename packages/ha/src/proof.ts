import { createHmac, timingSafeEqual } from 'node:crypto'
import type { Random } from '@apogee/env'
import { HA_NONCE_SIZE } from '@apogee/protocol'

export type ProofRole = 'master' | 'slave' | 'accepting node' | 'connecting node'

/** The greetings of both sides, byte for byte: the payload of HELLO, and that of WELCOME without its proof. */
export interface Greetings {
  readonly hello: Uint8Array
  readonly welcome: Uint8Array
}

/**
 * Returns the proof that one side knows haSharedSecret: HMAC-SHA256 over its role and both greetings. The role keeps a peer
 * from returning the other side's own proof. The nonces in the greetings are new for each connection, so that a proof
 * recorded on another connection is worthless.
 */
export function haProof(secret: string, role: ProofRole, greetings: Greetings): Buffer {
  const mac = createHmac('sha256', secret)
  mac.update(`apogee-ha ${role}\0`)
  mac.update(greetings.hello)
  mac.update(greetings.welcome)
  return mac.digest()
}

/** Compares in constant time, so that the duration does not reveal how much of a wrong proof is right. */
export function isSameProof(proof: Uint8Array, expected: Uint8Array): boolean {
  return proof.length === expected.length && timingSafeEqual(proof, expected)
}

export function newNonce(random: Random): Uint8Array {
  const nonce = new Uint8Array(HA_NONCE_SIZE)
  for (let i = 0; i < nonce.length; i++) nonce[i] = random.below(256)
  return nonce
}

// Encrypts and authenticates the bodies of SYNC_USERS, which hold passwords.
//
//   | salt: 32 bytes | AES-256-GCM of the text | tag: 16 bytes |
//
// The salt is an HMAC of the context and the text, and each body has a key of its own, which is derived from the password
// and the salt. Different texts therefore never share a key, and no random numbers are needed.

import { createCipheriv, createDecipheriv, createHmac, hkdfSync } from 'node:crypto'

const CIPHER = 'aes-256-gcm'
const SALT_BYTES = 32
const TAG_BYTES = 16
const KEY_BYTES = 32
/** A key encrypts one text only. */
const NONCE = Buffer.alloc(12)

/** The context of every request. It is as long as that of an answer. */
export const REQUEST_CONTEXT: Buffer = Buffer.alloc(SALT_BYTES)

/** Returns the context of the answer to a sealed request, so that no answer fits another request. */
export function answerContext(request: Buffer): Buffer {
  return request.subarray(0, SALT_BYTES)
}

export function seal(text: Buffer, password: string, context: Buffer): Buffer {
  const saltKey = keyOf(password, REQUEST_CONTEXT, 'salt')
  const salt = createHmac('sha256', saltKey).update(context).update(text).digest()
  const cipher = createCipheriv(CIPHER, keyOf(password, salt, 'body'), NONCE).setAAD(context)
  return Buffer.concat([salt, cipher.update(text), cipher.final(), cipher.getAuthTag()])
}

/** Returns the text of a body; null when it was changed, or sealed with another password or context. */
export function unseal(body: Buffer, password: string, context: Buffer): string | null {
  if (body.length < SALT_BYTES + TAG_BYTES) return null
  const key = keyOf(password, body.subarray(0, SALT_BYTES), 'body')
  const decipher = createDecipheriv(CIPHER, key, NONCE, { authTagLength: TAG_BYTES })
  decipher.setAAD(context).setAuthTag(body.subarray(-TAG_BYTES))
  const text = decipher.update(body.subarray(SALT_BYTES, -TAG_BYTES))
  try {
    decipher.final()
  } catch {
    // The tag is wrong.
    return null
  }
  return text.toString()
}

function keyOf(password: string, salt: Buffer, purpose: 'salt' | 'body'): Buffer {
  return Buffer.from(hkdfSync('sha256', password, salt, `apogee users 1 ${purpose}`, KEY_BYTES))
}

import { createHmac } from 'node:crypto'
import { WordCopier } from '@apogee/base'
import { type ExtFields, type SendSigner, SIGNATURE_SIZE } from '@apogee/protocol'
import { HMAC_BLOCK, HMAC_INPUT_MAX, HMAC_WORDS, HmacInput, HmacKey } from './hmac.ts'

/** The name and the password of a user. */
export interface SigningCredentials {
  readonly accessKey: string
  readonly secretKey: string
  readonly securityToken?: string | undefined
}

const ACCESS_KEY = 'AccessKey'
/** This name sorts directly behind ACCESS_KEY, so the signed content begins with the user and the code. */
const BOUND_CODE = 'AccessKeyFor'
const SECURITY_TOKEN = 'SecurityToken'
const SIGNATURE = 'Signature'
const BASE64 = Buffer.from('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=')
const NO_BODY = new Uint8Array(0)

// All signers share these buffers, because a signature is computed within one synchronous call.
const input = new HmacInput()
const macWords = new Int32Array(HMAC_WORDS + 1)
const copier = new WordCopier()

/**
 * Signs requests for ACL 1 and 2 (Java: AclClientRPCHook, AclUtils). The signature is the HMAC-SHA1, with the secret
 * key, of the values of all fields in the order of their names and then the body, in base64.
 */
export class Signer implements SendSigner {
  readonly fields: ReadonlyMap<string, string>
  private readonly key: HmacKey

  /** With `boundCode`, Apogee's servers accept the signatures for that request code only. */
  constructor(
    { accessKey, secretKey, securityToken = '' }: SigningCredentials,
    boundCode?: number,
  ) {
    const fields = [
      [ACCESS_KEY, accessKey],
      [BOUND_CODE, boundCode === undefined ? '' : boundCodeText(boundCode)],
      [SECURITY_TOKEN, securityToken],
    ] as const
    this.fields = new Map(fields.filter(([, value]) => value !== ''))
    this.key = new HmacKey(secretKey)
  }

  /**
   * Returns the fields of the request together with those of the signature. Empty fields are left out: servers read an
   * empty field in a binary header as null, and Apache's then compute the signature over the word "null".
   */
  sign(fields: ExtFields | null, body: Uint8Array | null): ExtFields {
    const signed: ExtFields = new Map(fields ?? [])
    for (const [name, value] of this.fields) signed.set(name, value)
    for (const [name, value] of signed) if (value === '') signed.delete(name)
    let values = ''
    for (const name of [...signed.keys()].sort(byCodeUnit)) {
      if (name !== SIGNATURE) values += signed.get(name)!
    }
    signed.set(SIGNATURE, this.signatureOf(values, body))
    return signed
  }

  signatureOf(values: string, body: Uint8Array | null): string {
    const bytes = Buffer.from(values + ' '.repeat(SIGNATURE_SIZE))
    const at = bytes.length - SIGNATURE_SIZE
    this.writeSignature(bytes, at, [-at, 0], body ?? NO_BODY)
    return bytes.toString('latin1', at)
  }

  writeSignature(frame: Buffer, at: number, spans: readonly number[], body: Uint8Array): void {
    let valuesEnd = HMAC_BLOCK
    for (let i = 0; i < spans.length; i += 2) valuesEnd += spans[i + 1]! - spans[i]!
    const bytes = valuesEnd > HMAC_INPUT_MAX ? Buffer.allocUnsafe(valuesEnd) : input.bytes
    for (let i = 0, to = HMAC_BLOCK; i < spans.length; i += 2)
      to = copier.copy(bytes, to, frame, at + spans[i]!, at + spans[i + 1]!)
    if (valuesEnd + body.length > HMAC_INPUT_MAX) {
      const mac = createHmac('sha1', this.key.password).update(
        bytes.subarray(HMAC_BLOCK, valuesEnd),
      )
      frame.write(mac.update(body).digest('base64'), at, 'latin1')
    } else {
      bytes.set(body, valuesEnd)
      input.digest(this.key, valuesEnd + body.length, macWords)
      writeBase64(macWords, frame, at)
    }
  }
}

/** Writes a digest in base64. A zero word must follow it in `words`. */
function writeBase64(words: Int32Array, into: Buffer, at: number): void {
  for (let i = 0, bit = 0; i < SIGNATURE_SIZE - 1; i++, bit += 6) {
    const shift = bit & 31
    const next = shift > 26 ? words[(bit >> 5) + 1]! >>> (32 - shift) : 0
    into[at + i] = BASE64[((words[bit >> 5]! << shift) | next) >>> 26]!
  }
  into[at + SIGNATURE_SIZE - 1] = BASE64[64]!
}

/**
 * Signs the requests of a server. A signature does not cover the request code, so whoever receives a harmless request
 * could use its signature for any other. Servers therefore put the code into a signed field.
 */
export class ServerSigner {
  private readonly credentials: SigningCredentials
  private readonly byCode = new Map<number, Signer>()

  constructor(credentials: SigningCredentials) {
    this.credentials = credentials
  }

  of(code: number): Signer {
    let signer = this.byCode.get(code)
    if (signer === undefined) {
      signer = new Signer(this.credentials, code)
      this.byCode.set(code, signer)
    }
    return signer
  }
}

/** The start of every `boundCodeText`. */
export const BOUND_CODE_MARK = '@code='

/** Returns the value that follows the name of the user in the content that a ServerSigner signs. */
export function boundCodeText(code: number): string {
  return `${BOUND_CODE_MARK}${code};`
}

/** Returns the fields of a request without those that a Signer adds. */
export function withoutSignature(fields: ExtFields): ExtFields {
  const unsigned = new Map(fields)
  for (const name of [ACCESS_KEY, BOUND_CODE, SECURITY_TOKEN, SIGNATURE]) unsigned.delete(name)
  return unsigned
}

/** Compares like java.lang.String, by code units and independent of the locale. */
function byCodeUnit(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}

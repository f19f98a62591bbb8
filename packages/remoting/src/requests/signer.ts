import { createHmac } from 'node:crypto'
import type { ExtFields } from '@apogee/protocol'

/** The name and the password of a user. */
export interface SigningCredentials {
  readonly accessKey: string
  readonly secretKey: string
  readonly securityToken?: string | undefined
}

const ACCESS_KEY = 'AccessKey'
const SECURITY_TOKEN = 'SecurityToken'
const SIGNATURE = 'Signature'

/**
 * Signs requests for ACL 1 and 2 (Java: AclClientRPCHook, AclUtils). The signature is the HMAC-SHA1, with the secret
 * key, of the values of all fields in the order of their names and then the body, in base64.
 */
export class Signer {
  private readonly credentials: SigningCredentials

  constructor(credentials: SigningCredentials) {
    this.credentials = credentials
  }

  /**
   * Returns the fields of the request together with those of the signature. Empty fields are left out: servers read an
   * empty field in a binary header as null, and Apache's then compute the signature over the word "null".
   */
  sign(fields: ExtFields | null, body: Uint8Array | null): ExtFields {
    const { accessKey, secretKey, securityToken } = this.credentials
    const signed: ExtFields = new Map(fields ?? [])
    signed.set(ACCESS_KEY, accessKey)
    if (securityToken !== undefined) signed.set(SECURITY_TOKEN, securityToken)
    for (const [name, value] of signed) if (value === '') signed.delete(name)
    const mac = createHmac('sha1', secretKey)
    for (const name of [...signed.keys()].sort(byCodeUnit)) {
      if (name !== SIGNATURE) mac.update(signed.get(name)!, 'utf8')
    }
    if (body !== null) mac.update(body)
    signed.set(SIGNATURE, mac.digest('base64'))
    return signed
  }
}

/** Compares like java.lang.String, by code units and independent of the locale. */
function byCodeUnit(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}

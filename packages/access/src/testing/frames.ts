import { createHmac } from 'node:crypto'
import { CURRENT_VERSION, encodeFrame, Frame, FrameScanner } from '@apogee/protocol'

/** The fields of a request in the order of the wire. A name may occur twice. */
export type Fields = readonly (readonly [name: string, value: string | number | boolean])[]

export interface TestRequest {
  readonly code?: number
  readonly fields: Fields
  readonly body?: Buffer
  readonly version?: number
  /** `ascii` is JSON in which every other character is an escape. Default: `json`. */
  readonly form?: 'json' | 'ascii' | 'binary'
}

const NO_BODY = Buffer.alloc(0)

/** Computes a signature in the plainest way, so that tests do not compare the product with itself. */
export function signatureOf(password: string, fields: Fields, body: Buffer = NO_BODY): string {
  const sorted = fields.toSorted(([a], [b]) => Number(a > b) - Number(a < b))
  const text = sorted.map(([, value]) => String(value)).join('')
  return createHmac('sha1', password).update(text).update(body).digest('base64')
}

/** Returns the fields together with `AccessKey` and `Signature`. */
export function signed(user: string, password: string, fields: Fields, body?: Buffer): Fields {
  const named: Fields = [...fields, ['AccessKey', user]]
  return [...named, ['Signature', signatureOf(password, named, body)]]
}

export function bytesOf(request: TestRequest): Buffer {
  const { body = NO_BODY, code = 10, fields, form = 'json', version = CURRENT_VERSION } = request
  if (form === 'binary') {
    const texts = new Map(fields.map(([name, value]) => [name, String(value)]))
    const fixed = { code, version, opaque: 1, flag: 0, language: 0 }
    return encodeFrame({ ...fixed, serializeType: 1, fields: texts, body })
  }
  const members = fields.map(([name, value]) => `"${name}":${JSON.stringify(value)}`).join(',')
  const json = `{"code":${code},"extFields":{${members}},"opaque":1,"version":${version}}`
  const escaped = (one: string): string => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`
  const header = Buffer.from(form === 'ascii' ? json.replace(/[^ -~]/g, escaped) : json)
  const lengths = Buffer.alloc(8)
  lengths.writeInt32BE(4 + header.length + body.length)
  lengths.writeInt32BE(header.length, 4)
  return Buffer.concat([lengths, header, body])
}

export function frameOf(request: TestRequest | Buffer): Frame {
  const scanner = new FrameScanner()
  const frame = new Frame()
  scanner.push(Buffer.isBuffer(request) ? request : bytesOf(request))
  if (scanner.next(frame) !== true) throw new Error('the bytes are no frame')
  return frame
}

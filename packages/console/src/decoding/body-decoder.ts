// Decodes message bodies and selects their fields, for the console and for `apogee tail`.
import { isUtf8 } from 'node:buffer'
import { usageError } from '@apogee/admin'
import { ApogeeError } from '@apogee/base'
import type { DescMessage } from '@bufbuild/protobuf'
import { messageTypeIn } from './descriptor-set.ts'
import { parseExactJson } from './exact-json.ts'
import { type FieldPath, parseFieldPaths, valueAt } from './field-paths.ts'
import { BODY_BYTES_MAX } from './limits.ts'
import { decodeProtobuf, looksLikeText } from './protobuf.ts'

export { DESCRIPTOR_SET_BYTES_MAX } from './descriptor-set.ts'

export interface DecodeOptions {
  /** Comma-separated field paths. */
  readonly fields?: string | undefined
  readonly descriptorSet?: Uint8Array | undefined
  /** The full name of a message type in `descriptorSet`. */
  readonly messageType?: string | undefined
}

/** Format the values with JSON.stringify, which writes their numbers exactly. */
export interface DecodedBody {
  /** Present for a Protobuf body. */
  readonly protobuf?: unknown
  /** The selected fields in order. A field that the body lacks is undefined. */
  readonly fields: readonly (readonly [path: string, value: unknown])[]
  /** BODY_TOO_LARGE, BODY_TOO_DEEP or BODY_INVALID. */
  readonly error?: { readonly code: string; readonly message: string }
}

export class BodyDecoder {
  private readonly paths: readonly FieldPath[]
  private readonly type: DescMessage | null

  /** Throws ADMIN_USAGE. */
  constructor({ descriptorSet, fields = '', messageType }: DecodeOptions) {
    if ((descriptorSet === undefined) !== (messageType === undefined))
      throw usageError('a descriptor set and a message type must be used together')
    this.paths = parseFieldPaths(fields)
    this.type = descriptorSet === undefined ? null : messageTypeIn(descriptorSet, messageType!)
  }

  /** Without a message type, the format is detected. Another format is an error only if fields are selected. */
  decode(body: Uint8Array): DecodedBody {
    try {
      return this.read(body)
    } catch (error) {
      if (!(error instanceof ApogeeError)) throw error
      return this.failure(error.code, error.message)
    }
  }

  /** Returns the result for a body that was not decoded. */
  failure(code: string, message: string): DecodedBody {
    return { fields: this.select(undefined), error: { code, message } }
  }

  private read(body: Uint8Array): DecodedBody {
    const { paths, type } = this
    if (body.length > BODY_BYTES_MAX)
      return this.failure('BODY_TOO_LARGE', `the body is larger than ${BODY_BYTES_MAX} bytes`)
    if (type === null && paths.length === 0 && looksLikeText(body)) return { fields: [] }
    if (type === null && isUtf8(body)) {
      const json = parseExactJson(new TextDecoder().decode(body))
      if (json !== undefined) return { fields: this.select(json) }
    }
    const protobuf = type === null && looksLikeText(body) ? undefined : decodeProtobuf(body, type)
    if (protobuf !== undefined) return { protobuf, fields: this.select(protobuf) }
    if (type === null && paths.length === 0) return { fields: [] }
    const expected = type?.typeName ?? 'JSON object, JSON array or Protobuf'
    return this.failure('BODY_INVALID', `the body is not a valid ${expected} message`)
  }

  private select(root: unknown): DecodedBody['fields'] {
    return this.paths.map((path) => [path.text, valueAt(root, path)])
  }
}

// Encodes and decodes bodies of any size in steps. The bytes, values and errors are those of `encodeBody` and `decodeBody`.

import { type Decoded, Malformed, type Steps } from '@apogee/base'
import { type BodyCodec, decodeBody, isInvalidBody, readValue } from './codec.ts'
import { type JsonLimits, JsonReader } from './json-reader.ts'
import { type JsonOutput, type JsonSpelling, writeJsonSteps } from './json-writer.ts'

/** A body in which any iterable, such as a generator over a live table, can replace a Map or an array. */
export type BodySource<T> =
  T extends Map<infer K, infer V>
    ? Iterable<readonly [K, BodySource<V>]>
    : T extends readonly (infer Item)[]
      ? Iterable<BodySource<Item>>
      : T extends object
        ? { readonly [Member in keyof T]: BodySource<T[Member]> }
        : T

/** Like `codec.encode`, for a BodySource. */
export function sourceJson<T>(codec: BodyCodec<T>, value: NoInfer<T | BodySource<T>>): JsonOutput {
  return codec.encode(value as T)
}

/** Writes a body. Each entry of a map or list is read only when it is written. */
export function* encodeBodySteps<T>(
  codec: BodyCodec<T>,
  value: NoInfer<T | BodySource<T>>,
  spelling: JsonSpelling = 'fastjson',
): Steps<Buffer> {
  const pieces: Buffer[] = []
  const json = sourceJson(codec, value)
  yield* writeJsonSteps(json, spelling, (piece) => pieces.push(Buffer.from(piece)))
  return pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces)
}

/** Reads a body. `bytes` must not change until the last step, so a request body in a shared buffer must be copied. */
export function* decodeBodySteps<T>(
  codec: BodyCodec<T>,
  bytes: Uint8Array,
  limits: JsonLimits = {},
): Steps<Decoded<T>> {
  if (bytes.length === 0) return decodeBody(codec, bytes)
  const value = yield* decodeOnce(codec, bytes, limits)
  if (!isInvalidBody(value)) return value
  const exact = yield* decodeOnce(codec, bytes, { ...limits, hasExactKeys: true })
  return exact instanceof Malformed ? value : exact
}

function* decodeOnce<T>(
  codec: BodyCodec<T>,
  bytes: Uint8Array,
  limits: JsonLimits,
): Steps<Decoded<T>> {
  const reader = new JsonReader(bytes, limits)
  const value = yield* readValue(codec, reader, '$')
  const problem = reader.finish()
  return problem instanceof Malformed ? problem : value
}

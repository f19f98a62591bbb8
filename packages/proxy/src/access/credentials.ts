// The header with which the SDKs sign a call:
//
//   authorization: MQv2-HMAC-SHA1 Credential=NAME[/region/service], SignedHeaders=x-mq-date-time, Signature=HEX
//
// HEX is the HMAC-SHA1 of the header x-mq-date-time, in capitals or in small letters. The date is not compared with the
// clock, because most SDKs write their local time as if it were UTC.
import { createHmac } from 'node:crypto'
import type { GrpcCall } from '../grpc-call.ts'

const NAME = /[ ,]Credential=([^/,]*)/
const SIGNATURE = /[ ,]Signature=([^\s,]*)/

/** The claim of a call about its user. */
export interface Credentials {
  /** Empty when the call is not signed. */
  readonly name: string
  readonly date: string
  /** In small letters. */
  readonly signature: string
}

export function credentialsOfCall(call: GrpcCall): Credentials {
  const header = call.header('authorization') ?? ''
  return {
    name: NAME.exec(header)?.[1] ?? '',
    date: call.header('x-mq-date-time') ?? '',
    signature: (SIGNATURE.exec(header)?.[1] ?? '').toLowerCase(),
  }
}

/** Compares in constant time, so that the duration does not reveal how much of a wrong signature is right. */
export function isSignedWith({ date, signature }: Credentials, password: string): boolean {
  const expected = createHmac('sha1', password).update(date).digest('hex')
  let difference = signature.length ^ expected.length
  for (let i = 0; i < expected.length; i++)
    difference |= signature.charCodeAt(i) ^ expected.charCodeAt(i)
  return difference === 0
}

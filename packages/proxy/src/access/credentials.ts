// The header with which the SDKs sign a call:
//
//   authorization: MQv2-HMAC-SHA1 Credential=NAME[/region/service], SignedHeaders=x-mq-date-time, Signature=HEX
//
// HEX is the HMAC-SHA1 of the header x-mq-date-time, in capitals or in small letters. The date is not compared with the
// clock, because most SDKs write their local time as if it were UTC.

import { createHmac } from 'node:crypto'
import type { Account } from '@apogee/access'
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

/** The last valid signature of each user. It changes once a second, and each change of a user makes a new account. */
const lastValid = new WeakMap<Account, { date: string; signature: string; index: number }>()

/** Returns the index of the user's password with which the call is signed; −1 when there is none. */
export function passwordIndexOf(
  { date, signature }: Credentials,
  account: Account | undefined,
): number {
  if (account === undefined) {
    // The refusal of an unknown user takes as long as that of a known one.
    isSame(signature, signatureOf(date, ''))
    return -1
  }
  const last = lastValid.get(account)
  if (last !== undefined && isSame(signature, last.signature) && date === last.date)
    return last.index
  const index = account.user.passwords.findIndex((password) =>
    isSame(signature, signatureOf(date, password)),
  )
  if (index >= 0) lastValid.set(account, { date, signature, index })
  return index
}

function signatureOf(date: string, password: string): string {
  return createHmac('sha1', password).update(date).digest('hex')
}

/** Compares in constant time, so that the duration does not reveal how much of a wrong signature is right. */
function isSame(signature: string, expected: string): boolean {
  let difference = signature.length ^ expected.length
  for (let i = 0; i < expected.length; i++)
    difference |= signature.charCodeAt(i) ^ expected.charCodeAt(i)
  return difference === 0
}

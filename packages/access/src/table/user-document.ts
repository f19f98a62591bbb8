// The JSON in which users are stored and sent. The file and the messages of SYNC_USERS have the same form:
//
//   {"format":1, further members of a message, "users":[
//   ["shop",0,[["Custom Topic:orders",1767225600000,[["Allow",1,["10.0.0.0/8"]]]],["created",1767225500000,true],…]],
//   ["gone",1767225700000,[]]
//   ]}
//
// A record has a name, its generation and its registers; a register has its key, its stamp and its value.

import { type Decoded, Malformed, parseIpNetwork } from '@apogee/base'
import { ALL_ACTIONS, type PolicyType, type Rule } from '../model.ts'
import { deletion, type Register, storedValue } from '../registers.ts'

const FORMAT = 1
const RULE_KEY = /^(Custom|Default) (\*|(?:Topic|Group|Cluster|Namespace):.*)$/s
const SEPARATOR = ',\n'
const END = '\n]}\n'

/** The record of a deleted user is a string, because a small Buffer is larger and retains the pool that it was cut from. */
export type UserRecord = Buffer | string

export interface UserDocument {
  /** The members beside the users. They are not checked. */
  readonly head: Readonly<Record<string, unknown>>
  readonly registers: Register[]
}

/** Returns the record of all registers of one name. */
export function encodeRecord(registers: readonly Register[]): string {
  const { generation, user } = registers[0]!
  const stored = registers
    .filter(({ key }) => key !== 'deleted')
    .map((register) => [register.key, register.stamp, storedValue(register)])
  return JSON.stringify([user, generation, stored])
}

/** Reverses `encodeRecord` for a deleted user, all of whose registers are tombstones. */
export function decodeDeletedUser(record: string): Register[] {
  type Stored = [key: Register['key'], stamp: number, value: []]
  const [user, generation, stored] = JSON.parse(record) as [string, number, Stored[]]
  const marks = stored.map(([key, stamp, value]) => ({ user, generation, key, stamp, value }))
  return [deletion(user, generation), ...marks]
}

export function encodeDocument(head: object, records: readonly UserRecord[]): Buffer {
  const start = `${JSON.stringify({ format: FORMAT, ...head }).slice(0, -1)},"users":[\n`
  const parts: UserRecord[] = [start]
  for (const record of records) {
    if (parts.length > 1) parts.push(SEPARATOR)
    parts.push(record)
  }
  parts.push(END)
  const document = Buffer.alloc(parts.reduce((sum, part) => sum + Buffer.byteLength(part), 0))
  let at = 0
  for (const part of parts)
    at += typeof part === 'string' ? document.write(part, at) : part.copy(document, at)
  return document
}

/** Reads and checks a document. Malformed: USERS_MALFORMED, USERS_FORMAT_UNKNOWN. No detail quotes the text. */
export function decodeDocument(text: string): Decoded<UserDocument> {
  let parsed: object
  try {
    parsed = JSON.parse(text) as object
  } catch {
    // The message of the error would quote a password.
    return new Malformed('USERS_MALFORMED', 'invalid JSON')
  }
  const { format, users, ...head } = { ...parsed } as Record<string, unknown>
  if (typeof format === 'number' && format > FORMAT) {
    return new Malformed('USERS_FORMAT_UNKNOWN', `format ${format} was written by a later version`)
  }
  if (format !== FORMAT || !Array.isArray(users)) {
    return new Malformed('USERS_MALFORMED', 'the format or the list of users is missing')
  }
  const registers: Register[] = []
  const bad = users.findIndex((record) => !readRecord(record, registers))
  if (bad >= 0) return new Malformed('USERS_MALFORMED', `record ${bad + 1} is invalid`)
  return { head, registers }
}

function readRecord(record: unknown, into: Register[]): boolean {
  const [user, generation, stored] = itemsOf(record)
  if (!isText(user) || !isWhole(generation) || generation < 0 || !Array.isArray(stored))
    return false
  if (generation > 0) into.push(deletion(user, generation))
  for (const register of stored) {
    const [key, stamp, raw] = itemsOf(register)
    const value = isText(key) ? registerValue(key, raw) : null
    if (value === null || !isWhole(stamp)) return false
    into.push({ user, generation, key: key as Register['key'], stamp, value })
  }
  return true
}

function registerValue(key: string, raw: unknown): Register['value'] | null {
  if (key === 'created') return raw === true ? raw : null
  if (key === 'isSuper' || key === 'isEnabled') return typeof raw === 'boolean' ? raw : null
  if (key === 'passwords') return isTextList(raw) ? raw : null
  const [, policy, resource] = RULE_KEY.exec(key) ?? []
  if (resource === undefined || !Array.isArray(raw)) return null
  const rules = raw.map((entry) => ruleOf(policy as PolicyType, resource, entry))
  return rules.every((rule) => rule !== null) ? rules : null
}

function ruleOf(policy: PolicyType, resource: string, entry: unknown): Rule | null {
  const [decision, actions, sourceIps] = itemsOf(entry)
  if (decision !== 'Allow' && decision !== 'Deny') return null
  if (!isWhole(actions) || actions < 0 || actions > ALL_ACTIONS) return null
  if (!isTextList(sourceIps) || sourceIps.some((text) => parseIpNetwork(text) === null)) return null
  return { policy, resource, actions, sourceIps, decision }
}

function itemsOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : []
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value !== ''
}

function isTextList(value: unknown): value is string[] {
  return Array.isArray(value) && value.every(isText)
}

function isWhole(value: unknown): value is number {
  return Number.isSafeInteger(value)
}

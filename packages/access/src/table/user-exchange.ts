// The asking side of SYNC_USERS. A request brings records and names the digest of its sender's table. The answer has the
// digests of the buckets if the tables differ, and a page of the buckets that the request asks for.

import { ApogeeError, isMalformed } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { ApogeeRequestCode, type ExtFields, ResponseCode } from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import type { Register } from '../registers.ts'
import type { UserTable } from '../user-table.ts'
import { answerContext, REQUEST_CONTEXT, seal, unseal } from './sealed-body.ts'
import { decodeDocument, encodeDocument, type UserRecord } from './user-document.ts'
import { BUCKETS, type UserRecords } from './user-records.ts'

/** The code of the error when a server has no access control, or is Apache's or an earlier version. */
export const SYNC_UNSUPPORTED = 'USER_SYNC_UNSUPPORTED'
/** Time for the answer to one request. */
export const SYNC_TIMEOUT_MS = 2000
/** No table has more pages. */
const PAGES_MAX = 1000

export interface SyncQuestion {
  /** The digest of the sender's table. */
  digest?: string
  /** Asks for the records of these buckets whose names come behind `after`. */
  buckets?: readonly number[]
  after?: string
  /** Asks for the users from files of ACL 1.0 instead. */
  files?: boolean
  /** Set by a standalone proxy. */
  isProxy?: boolean
  /** The user whose change the request brings. */
  changed?: string
}

export interface SyncReply {
  /** Identifies a broker among its replicas; empty for a NameServer. */
  member: string
  digest: string
  filesDigest: string
  /** Empty unless the request has named another digest. */
  bucketDigests: readonly string[]
  /** See Page. */
  next: string | null
  /** See PeerReport. */
  overridden?: string | undefined
}

export interface ExchangeDeps {
  /** It must sign with the user whose password this is. */
  client: Pick<RemotingClient, 'invoke'>
  password: string
  clock: Clock
}

/** The requests of one server to another one. Every method rejects with the codes of `invoke`, or USER_SYNC_…. */
export class UserExchange {
  private readonly address: string
  private readonly fields: ExtFields
  private readonly deps: ExchangeDeps

  /** `fields` are sent with each request. */
  constructor(address: string, fields: ExtFields, deps: ExchangeDeps) {
    this.address = address
    this.fields = fields
    this.deps = deps
  }

  /** Sends one request. When it resolves, the other server has the records on its disk. */
  async ask(
    question: SyncQuestion,
    records: readonly UserRecord[] = [],
  ): Promise<SyncReply & { registers: Register[] }> {
    const { client, clock, password } = this.deps
    // The times make each request differ from earlier ones, so that an old answer does not fit it.
    const time = [clock.wallMs(), clock.monotonicMs()]
    const body = seal(encodeDocument({ ...question, time }, records), password, REQUEST_CONTEXT)
    const request = { code: ApogeeRequestCode.SYNC_USERS, fields: this.fields, body }
    const { code, remark, ...answer } = await client.invoke(this.address, request, SYNC_TIMEOUT_MS)
    if (code !== ResponseCode.SUCCESS) {
      const isUnsupported = code === ResponseCode.REQUEST_CODE_NOT_SUPPORTED
      const text = `code ${code}: ${(remark ?? '').slice(0, 300)}`
      throw new ApogeeError(isUnsupported ? SYNC_UNSUPPORTED : 'USER_SYNC_REFUSED', text)
    }
    const text = unseal(answer.body, password, answerContext(body))
    if (text === null)
      throw invalid(
        'the response is not encrypted with the password in innerClientAuthenticationCredentials',
      )
    const document = decodeDocument(text)
    if (isMalformed(document)) throw invalid(document.detail)
    if (!isReply(document.head)) throw invalid('the response is missing a field')
    return { ...document.head, registers: document.registers }
  }

  /** Passes the registers of these buckets to `onPage`, page by page. */
  async pull(buckets: readonly number[], onPage: (registers: Register[]) => void): Promise<void> {
    let after: string | null = ''
    for (let pages = 0; buckets.length > 0 && after !== null; pages++) {
      if (pages === PAGES_MAX) throw invalid(`the table has more than ${PAGES_MAX} pages`)
      const reply: Awaited<ReturnType<UserExchange['ask']>> = await this.ask({ buckets, after })
      onPage(reply.registers)
      after = reply.next
    }
  }

  /** Makes both tables equal, given the digests of the other server's buckets. */
  async reconcile(table: UserTable, own: UserRecords, theirs: readonly string[]): Promise<void> {
    await this.pull(differing(own.bucketDigests(), theirs), (registers) => table.merge(registers))
    const buckets = differing(own.bucketDigests(), theirs)
    for (let after: string | null = ''; buckets.length > 0 && after !== null; ) {
      const page = own.page(buckets, after)
      await this.ask({}, page.records)
      after = page.next
    }
  }
}

/** Returns the buckets in which the other server differs; none when it has sent no digests. */
export function differing(own: readonly string[], theirs: readonly string[]): number[] {
  return [...theirs.keys()].filter((bucket) => own[bucket] !== theirs[bucket])
}

function isReply(head: object): head is SyncReply {
  const { bucketDigests, digest, filesDigest, member, next } = head as Record<string, unknown>
  const texts = [digest, filesDigest, member, next === null ? '' : next]
  const hasBuckets = Array.isArray(bucketDigests) && [0, BUCKETS].includes(bucketDigests.length)
  return hasBuckets && texts.every((text) => typeof text === 'string')
}

function invalid(reason: string): ApogeeError {
  return new ApogeeError('USER_SYNC_INVALID', reason)
}

import { crc32 } from 'node:zlib'
import type { Net } from '@apogee/env'
import {
  ApogeeRequestCode,
  type BackupOffer,
  encodeHeader,
  ReadBackupRequestHeader,
  ResponseCode,
} from '@apogee/protocol'
import type { ClientRequest, Response } from '@apogee/remoting'
import { BackupError, type BackupErrorCode } from './backup-error.ts'
import { isTableName, type Table } from './manifest.ts'
import { SEALED_TABLE, unsealSecrets } from './sealed-secrets.ts'

/** The way to the broker of which a backup is taken. */
export interface BackupSource {
  /** Resolves to the address of the master. It is called again after each failure, because the master may have changed. */
  locate(): Promise<string>
  invoke(address: string, request: ClientRequest): Promise<Response>
  /** The secret key with which the requests are signed; null without one. */
  readonly password: string | null
  /** Required if the broker may run Apache RocketMQ. */
  readonly apache?: {
    readonly net: Net
    /** The replication port, if it is not haListenPort on the master's host. Null: use only the client port. */
    readonly haAddress?: { readonly host: string; readonly port: number } | null | undefined
    /** Resolves to the client addresses of the master's slaves. */
    slaves(): Promise<string[]>
  }
}

export type ApacheSource = Required<BackupSource>

/** Tables and a range of the log that fit each other. Its methods reject with SourceLost or a BackupError. */
export interface SourceSnapshot {
  readonly address: string
  readonly offer: Pick<BackupOffer, 'origin' | 'min' | 'end'>
  /** Can be called once. */
  tables(): Promise<Table[]>
  /** Reads some bytes from `offset` on. See ReadBackupRequestHeader for `damagedSize`. */
  log(offset: number, damagedSize?: number): Promise<Buffer>
  /** Tells the broker that the backup is complete. */
  end?(): Promise<void>
  /** Releases the snapshot's own connections. */
  close?(): void
}

/** A failure of the broker or of the network, after which a new snapshot may succeed. */
export class SourceLost extends Error {
  /** Whether the broker has answered, and asks for another attempt. */
  readonly isBusy: boolean

  constructor(cause: unknown, isBusy = false) {
    super('the backup source failed', { cause })
    this.isBusy = isBusy
  }
}

const CODES: Readonly<Record<number, BackupErrorCode>> = {
  [ResponseCode.NO_PERMISSION]: 'BACKUP_NO_PERMISSION',
  [ResponseCode.REQUEST_CODE_NOT_SUPPORTED]: 'BACKUP_NOT_SUPPORTED',
  [ResponseCode.SLAVE_NOT_AVAILABLE]: 'BACKUP_SOURCE_NOT_MASTER',
}

/** A snapshot at an Apogee broker. */
export class RemoteSnapshot implements SourceSnapshot {
  readonly address: string
  readonly offer: BackupOffer
  private readonly source: BackupSource

  private constructor(source: BackupSource, address: string, offer: BackupOffer) {
    this.source = source
    this.address = address
    this.offer = offer
  }

  static async begin(source: BackupSource, address: string): Promise<RemoteSnapshot> {
    const { body } = await ask(source, address, { code: ApogeeRequestCode.BEGIN_BACKUP })
    return new RemoteSnapshot(source, address, JSON.parse(body.toString()) as BackupOffer)
  }

  async tables(): Promise<Table[]> {
    const { offer, source } = this
    const total = offer.tables.reduce((sum, { bytes }) => sum + bytes, 0)
    const pieces: Buffer[] = []
    for (let at = 0; at < total; at += pieces.at(-1)!.length) {
      pieces.push(await this.read(false, at, -1))
    }
    let rest = Buffer.concat(pieces)
    const all = offer.tables.map(({ bytes, name }) => {
      const table = { name, bytes: rest.subarray(0, bytes) }
      rest = rest.subarray(bytes)
      return table
    })
    const sealed = all.filter(({ name }) => name === SEALED_TABLE)
    const secrets = offer.origin.hasUsers ? unsealSecrets(sealed, source.password ?? '') : []
    if (secrets === null) {
      const text = `the user table from ${this.address} cannot be decrypted with this user's password`
      throw new BackupError('BACKUP_NO_PERMISSION', text)
    }
    const tables = [...all.filter(({ name }) => name !== SEALED_TABLE), ...secrets]
    const unknown = tables.find(({ name }) => !isTableName(name))
    if (unknown === undefined) return tables
    const text = `${this.address} has the table ${unknown.name}, which this version does not support`
    throw new BackupError('BACKUP_FORMAT_UNKNOWN', text)
  }

  log(offset: number, damagedSize = -1): Promise<Buffer> {
    return this.read(true, offset, damagedSize)
  }

  async end(): Promise<void> {
    const { address, offer, source } = this
    if (offer.expectsEnd) await ask(source, address, { code: ApogeeRequestCode.END_BACKUP })
  }

  private async read(isLog: boolean, offset: number, damagedSize: number): Promise<Buffer> {
    const { address, offer, source } = this
    const header = { snapshot: offer.snapshot, isLog, offset, damagedSize }
    const request = {
      code: ApogeeRequestCode.READ_BACKUP,
      fields: encodeHeader(ReadBackupRequestHeader, header),
    }
    const { body, fields } = await ask(source, address, request)
    if (String(crc32(body)) === fields.get('checksum')) return body
    const text = `a response from ${address} does not match its checksum`
    return lost(new BackupError('BACKUP_SOURCE_REFUSED', text))
  }
}

async function ask(
  source: BackupSource,
  address: string,
  request: ClientRequest,
): Promise<Response> {
  const response = await source.invoke(address, request).catch(lost)
  if (response.code === ResponseCode.SUCCESS) return response
  throw refusalOf(address, response)
}

export function refusalOf(address: string, { code, remark }: Response): SourceLost {
  // ACL 1.0 reports a denial as a system error.
  const reason = remark?.includes('AclException') ? ResponseCode.NO_PERMISSION : code
  const text = `${address} rejected the backup: ${remark ?? `response code ${code}`}`
  const cause = new BackupError(CODES[reason] ?? 'BACKUP_SOURCE_REFUSED', text)
  // Apache 4 cannot report its runtime info until it has sampled its statistics, a second after its start.
  const isStarting = remark?.startsWith('java.util.NoSuchElementException') === true
  return new SourceLost(cause, isStarting || code === ResponseCode.SYSTEM_BUSY)
}

export function interrupted(text: string): SourceLost {
  return new SourceLost(new BackupError('BACKUP_SOURCE_REFUSED', text))
}

export function lost(cause: unknown): never {
  throw new SourceLost(cause)
}

import { isMalformed } from '@apogee/base'
import {
  encodeHeader,
  HARuntimeInfo,
  KVTable,
  parsePropertiesText,
  RequestCode,
  ResponseCode,
  ViewMessageRequestHeader,
} from '@apogee/protocol'
import type { ClientRequest, Response } from '@apogee/remoting'
import { bodyOf } from '../../peers/queries.ts'
import { logRangeOf, NO_RECORD } from '../../replication/apache-master-log.ts'
import { APOGEE_HA_VERSION } from '../../replication/replication-info.ts'
import { BackupError } from '../backup-error.ts'
import { type BackupSource, interrupted, lost, refusalOf } from '../remote-snapshot.ts'

/** The fields of a broker's runtime info that a backup needs. */
export interface BrokerState {
  readonly isApache: boolean
  readonly bootTimestamp: string
  readonly min: number
  readonly end: number
  /** The consume queues include all records below this offset. */
  readonly dispatched: number
}

/** Responses that mean "there is none" rather than a failure, by request code. */
const ABSENT: Readonly<Record<number, number>> = {
  [RequestCode.GET_TOPIC_STATS_INFO]: ResponseCode.TOPIC_NOT_EXIST,
  [RequestCode.GET_ALL_MESSAGE_REQUEST_MODE]: ResponseCode.REQUEST_CODE_NOT_SUPPORTED,
}

/** The second occurs inside a record, where the broker takes arbitrary bytes for a size. */
const NO_RECORD_REMARKS = [NO_RECORD, 'java.lang.IllegalArgumentException']

/** Read-only requests to the client port of an Apache broker. Its methods reject with SourceLost. */
export class ApacheBroker {
  readonly address: string
  private readonly source: BackupSource

  constructor(source: BackupSource, address: string) {
    this.source = source
    this.address = address
  }

  async ask(request: ClientRequest): Promise<Response> {
    const response = await this.source.invoke(this.address, request).catch(lost)
    const { code, remark } = response
    const isNoRecord =
      request.code === RequestCode.VIEW_MESSAGE_BY_ID &&
      NO_RECORD_REMARKS.some((one) => remark?.startsWith(one))
    if (code === ResponseCode.SUCCESS || code === ABSENT[request.code] || isNoRecord)
      return response
    throw refusalOf(this.address, response)
  }

  async state(): Promise<BrokerState> {
    const response = await this.ask({ code: RequestCode.GET_BROKER_RUNTIME_INFO })
    const table = bodyOf(response, KVTable)?.table ?? new Map<string, string>()
    const range = logRangeOf(table)
    if (range === undefined)
      throw interrupted(`${this.address} did not report its commit log range`)
    return {
      ...range,
      isApache: !table.has(APOGEE_HA_VERSION),
      bootTimestamp: table.get('bootTimestamp') ?? '',
      dispatched: range.end - Math.max(0, Number(table.get('dispatchBehindBytes') ?? range.end)),
    }
  }

  /** In controller mode, the master dispatches only the records that all in-sync slaves have. Returns that offset. */
  async confirmed(): Promise<number> {
    const status = bodyOf(await this.ask({ code: RequestCode.GET_BROKER_HA_STATUS }), HARuntimeInfo)
    const inSync = status?.haConnectionInfo.filter((one) => one.inSync) ?? []
    if (status?.master !== true || inSync.length < status.inSyncSlaveNums)
      throw interrupted(`the replicas of ${this.address} are changing`)
    return Math.min(status.masterCommitLogMaxOffset, ...inSync.map((one) => one.slaveAckOffset))
  }

  async settings(): Promise<Map<string, string>> {
    const { body } = await this.ask({ code: RequestCode.GET_BROKER_CONFIG })
    const settings = parsePropertiesText(body)
    if (!isMalformed(settings)) return settings
    const text = `the settings of ${this.address} cannot be parsed: ${settings.detail}`
    return lost(new BackupError('BACKUP_NOT_SUPPORTED', text))
  }

  /** Reads the record, or the blank end of a file, that starts at `offset`. The result is empty if there is none. */
  async record(offset: number): Promise<Buffer> {
    const fields = encodeHeader(ViewMessageRequestHeader, { offset })
    return (await this.ask({ code: RequestCode.VIEW_MESSAGE_BY_ID, fields })).body
  }
}

/** Only 5.x has this setting. Its version number is no guide, because some releases do not report one. */
export function isVersion5(settings: ReadonlyMap<string, string>): boolean {
  return settings.has('haMaxGapNotInSync')
}

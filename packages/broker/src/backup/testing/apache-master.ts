import { readInt64 } from '@apogee/base'
import { type Socket, sleep } from '@apogee/env'
import {
  APACHE_REPORT_SIZE,
  APACHE_TRANSFER_HEADER_SIZE,
  RequestCode,
  ResponseCode,
  writeApacheTransferHeader,
} from '@apogee/protocol'
import type { ClientRequest, Response } from '@apogee/remoting'
import { APOGEE_HA_VERSION } from '../../replication/replication-info.ts'
import type { ClusterWorld } from '../../replication/slave/testing/cluster-world.ts'
import type { BrokerNode } from '../../testing/server-world.ts'
import type { ApacheSource } from '../remote-snapshot.ts'
import type { BackupMachine } from './backup-machine.ts'

export const APACHE_HA_PORT = 20_912
const TRANSFER_BYTES = 7000
const HEARTBEAT_MS = 5000

/** Makes a running broker look like an Apache master to a backup, and records what arrives at its replication port. */
export class ApacheMaster {
  /** Replaces settings of the broker. */
  readonly settings: Record<string, string | number | boolean> = {
    haListenPort: APACHE_HA_PORT,
    haMaxGapNotInSync: 5000,
  }
  isVersion5 = true
  slaves: string[] = []
  readonly connections: { atMs: number; reports: number[]; isOpen: boolean }[] = []
  readonly node: BrokerNode
  private readonly cluster: ClusterWorld

  constructor(cluster: ClusterWorld, node: BrokerNode) {
    this.cluster = cluster
    this.node = node
    this.listen()
  }

  /** Call again after a restart. */
  listen(): void {
    const { env, host } = this.node
    env!.net.listen(
      { host, port: APACHE_HA_PORT },
      (socket) => this.accept(socket),
      () => {},
    )
  }

  sourceFor(
    { env: { net } }: BackupMachine,
    haAddress?: ApacheSource['apache']['haAddress'],
  ): ApacheSource {
    return {
      locate: () => Promise.resolve(this.node.address),
      invoke: (address, request) => this.invoke(address, request),
      password: null,
      apache: { net, haAddress, slaves: () => Promise.resolve(this.slaves) },
    }
  }

  private async invoke(address: string, request: ClientRequest): Promise<Response> {
    const response = await this.cluster.client.invoke(address, request, 3000)
    const withBody = (body: Buffer | string): Response => ({
      ...response,
      code: ResponseCode.SUCCESS,
      body: Buffer.from(body),
    })
    const text = response.body.toString()
    if (request.code === RequestCode.GET_BROKER_RUNTIME_INFO)
      return withBody(text.replace(APOGEE_HA_VERSION, 'unused'))
    if (request.code === RequestCode.GET_BROKER_CONFIG) {
      const own = Object.entries(this.settings).map((entry) => entry.join('='))
      const all = [text, ...own].join('\n')
      return withBody(this.isVersion5 ? all : all.replaceAll('haMaxGapNotInSync', 'unused'))
    }
    if (request.code !== RequestCode.VIEW_MESSAGE_BY_ID) return response
    // Apache's broker also returns the blank end of a file.
    const offset = Number(request.fields!.get('offset'))
    const size = await this.read(offset, 4)
    return withBody(size.length < 4 ? '' : await this.read(offset, size.readUInt32BE()))
  }

  private accept(socket: Socket): void {
    const atMs = this.cluster.world.clock.monotonicMs()
    const connection = { atMs, reports: [] as number[], isOpen: true }
    this.connections.push(connection)
    let rest = Buffer.alloc(0)
    socket.events = {
      data: (bytes) => {
        const { reports } = connection
        const isFirst = reports.length === 0
        rest = Buffer.concat([rest, bytes])
        for (; rest.length >= APACHE_REPORT_SIZE; rest = rest.subarray(APACHE_REPORT_SIZE))
          reports.push(readInt64(rest, 0))
        if (isFirst && reports.length > 0) void this.transfer(socket, reports.at(-1)!, connection)
      },
      drained() {},
      closed: () => {
        connection.isOpen = false
      },
    }
  }

  private async transfer(
    socket: Socket,
    requested: number,
    connection: { isOpen: boolean },
  ): Promise<void> {
    const { fileSize, written } = this.node.services.store.replication
    const { clock } = this.node.env!
    for (let at = requested || written - (written % fileSize); connection.isOpen; ) {
      const bytes = await this.read(at, TRANSFER_BYTES)
      const header = Buffer.alloc(APACHE_TRANSFER_HEADER_SIZE)
      writeApacheTransferHeader(header, 0, at, bytes.length)
      socket.write(Buffer.concat([header, bytes]))
      at += bytes.length
      await sleep(clock, bytes.length === 0 ? HEARTBEAT_MS : 200)
    }
  }

  private read(offset: number, bytesMax: number): Promise<Buffer> {
    const log = this.node.services.store.replication
    const length = Math.min(bytesMax, log.written - offset, log.fileSize - (offset % log.fileSize))
    if (offset < log.minOffset || length <= 0) return Promise.resolve(Buffer.alloc(0))
    const bytes = Buffer.alloc(length)
    return new Promise((resolve) =>
      log.read(offset, bytes, 0, length, (_, count) => resolve(bytes.subarray(0, count))),
    )
  }
}

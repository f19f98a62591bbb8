import { silentLogger } from '@apogee/base'
import { discardSocket, type Env, type Socket } from '@apogee/env'
import { LanguageCode, ResponseCode, SerializeType } from '@apogee/protocol'
import { refuse } from './connection/answer.ts'
import { ConnectionLoop } from './connection-loop.ts'
import { remotingServerDefaults } from './options.ts'
import { HandlerRegistry } from './requests/handler.ts'

/** How long a refused connection stays open without a request. */
const WAIT_MS = 1000
const FRAME_SIZE_MAX = 256 * 1024

/**
 * Tells clients why their connection is refused. The protocol has no greeting, so the reason is the response to the first
 * request. All clients retry SERVICE_NOT_AVAILABLE on another server.
 */
export class RefusedConnections {
  private readonly loop: ConnectionLoop
  private readonly countMax: number

  constructor(countMax: number, env: Pick<Env, 'clock'>) {
    this.countMax = countMax
    this.loop = new ConnectionLoop(
      { ...remotingServerDefaults, frameSizeMax: FRAME_SIZE_MAX, outputPoolBytes: 0 },
      {
        pausesPeers: true,
        serializeType: SerializeType.JSON,
        language: LanguageCode.JAVA,
        firstFrameMs: WAIT_MS,
        connectTimeoutMs: Number.POSITIVE_INFINITY,
      },
      { env, registry: new HandlerRegistry(), log: silentLogger },
    )
  }

  add(socket: Socket, remark: string): void {
    if (this.loop.connections.size >= this.countMax) {
      discardSocket(socket)
      return
    }
    const connection = this.loop.add(socket, true)
    const answer = refuse(ResponseCode.SERVICE_NOT_AVAILABLE, remark)
    connection.intercept = ({ isOneway, isResponse, opaque, serializeType }) => {
      if (!isOneway && !isResponse) connection.answer(opaque, serializeType, answer)
      connection.close('refused')
      return true
    }
  }

  closeAll(): void {
    for (const connection of this.loop.connections) connection.abort('stopped')
  }
}

import { encodeFrame } from '@apogee/protocol'
import type { ClientRequest, Connection, Response } from '@apogee/remoting'

/** The language and version in a client's frames. */
export type ClientVersion = readonly [language: number, version: number]

/** Sends a request as a client of that version would. Resolves to null if the connection closes. */
export function invokeAs(
  [language, version]: ClientVersion,
  connection: Connection,
  request: ClientRequest,
): Promise<Response | null> {
  const { body = null, code, fields = null } = request
  return new Promise((resolve) => {
    const opaque = connection.requests.add(code, Number.POSITIVE_INFINITY, (_error, response) =>
      resolve(response),
    )
    const frame = encodeFrame({
      code,
      opaque,
      flag: 0,
      language,
      version,
      serializeType: 1,
      fields,
      body,
    })
    const output = connection.reserve(frame.length)
    connection.commit(frame.copy(output, connection.outputEnd))
  })
}

import type { ListenOptions, Net, Socket, SocketEvents } from '@apogee/env'

/**
 * A Net that accepts only TLS (tls.server.mode=enforcing). It closes an accepted connection whose first byte does not
 * begin a TLS handshake. After the first data, the events of a connection go directly to its owner again.
 */
export function tlsOnlyNet(net: Net, refused: (remoteAddress: string) => void): Net {
  return {
    listen: (options: ListenOptions, accept, ready) => {
      const acceptTls = (socket: Socket): void => {
        accept(socket)
        socket.events = untilEncrypted(socket, refused)
      }
      return net.listen(options, acceptTls, ready)
    },
    connect: (options) => net.connect(options),
    lookup: (host, done) => net.lookup(host, done),
  }
}

function untilEncrypted(socket: Socket, refused: (remoteAddress: string) => void): SocketEvents {
  const owner = socket.events
  return {
    data: (bytes) => {
      if (socket.encrypted) {
        socket.events = owner
        owner.data(bytes)
        return
      }
      refused(socket.remoteAddress)
      socket.destroy(new Error('a connection without TLS, where it is required'))
    },
    drained: () => owner.drained(),
    closed: (error) => owner.closed(error),
  }
}

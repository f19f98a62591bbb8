/** Formats members as dLegerPeers does. */
export function peersText(members: ReadonlyMap<string, string>): string {
  return [...members].map(([id, address]) => `${id}-${address}`).join(';')
}

/** Parses members as dLegerPeers names them: their addresses by id. */
export function raftMembers(peers: string = ''): Map<string, string> {
  return new Map(
    peers
      .split(';')
      .filter((peer) => peer !== '')
      .map((peer) => {
        const dash = peer.indexOf('-')
        return [peer.slice(0, dash), peer.slice(dash + 1)]
      }),
  )
}

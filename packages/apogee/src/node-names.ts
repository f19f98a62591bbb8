// Names of a cluster's nodes, both as processes and inside a test.

const LETTERS = 'abcdefghijklmnopqrstuvwxyz'

/**
 * Returns the brokerName that a master and its slaves share: `broker-a` to `broker-z`, then `broker-aa`, `broker-ab` and
 * so on. The Helm chart gives the same names.
 */
export function brokerNameOf(index: number): string {
  const first = LETTERS[Math.floor(index / LETTERS.length) - 1] ?? ''
  return `broker-${first}${LETTERS[index % LETTERS.length]}`
}

/** Returns the name of a node: `broker-a` for the master, `broker-a-1` for its first slave. */
export function nodeNameOf(brokerName: string, brokerId: number): string {
  return brokerId === 0 ? brokerName : `${brokerName}-${brokerId}`
}

import { silentLogger } from '@apogee/base'
import { type BrokerConfig, stoppedLog } from '@apogee/broker'
import { nodeEnv } from '@apogee/env/node'

/**
 * Prints the last term and the end of a stopped broker's log, as key=value lines. Operators compare them when a Raft
 * group has lost its majority.
 */
export function printLogEnd(config: BrokerConfig): void {
  const { aloneFrom, end, lastTerm, min } = stoppedLog(config, { ...nodeEnv(), log: silentLogger })
  const about = { lastTerm, logEnd: end, logBegin: min, aloneFrom }
  const lines = Object.entries(about).map(([key, value]) => `${key}=${value ?? 'none'}\n`)
  process.stdout.write(lines.join(''))
}

// Two ways to establish that a consumer receives no further messages. The gate waits until the broker reports that the
// group has no unfinished messages. The full run waits for a quiet period, which also works with Apache's brokers and
// does not rely on the broker's own figures.
import { isMalformed } from '@apogee/base'
import { isFullRun } from '@apogee/base/testing'
import { ConsumeStats, decodeBody, RequestCode } from '@apogee/protocol'
import { type Keys, RawClient } from './raw-client.ts'
import { chosenTarget } from './target.ts'
import { until } from './until.ts'

const DRAIN_MS = 60_000
const usesQuietPeriods = isFullRun() || chosenTarget() === 'apache'

/** Returns how long to wait for unexpected messages: `fullRunMs`, or 0 in the gate. */
export function quietMs(fullRunMs = 300): number {
  return usesQuietPeriods ? fullRunMs : 0
}

/** In the gate, waits until no message of the group is ready, in flight or waiting for a retry. */
export async function awaitDrained(
  brokerAddr: string,
  group: string,
  keys: Keys | null = null,
): Promise<void> {
  if (usesQuietPeriods) return
  const client = await RawClient.connect(brokerAddr)
  client.keys = keys
  try {
    await until(`${group} has no lag`, DRAIN_MS, () => isDrained(client, group))
  } finally {
    client.close()
  }
}

async function isDrained(client: RawClient, consumerGroup: string): Promise<boolean> {
  const fields = { consumerGroup, withFigures: true }
  const { body, remark } = await client.request(RequestCode.GET_CONSUME_STATS, fields)
  const stats = decodeBody(ConsumeStats, body)
  if (isMalformed(stats)) throw new Error(remark ?? stats.detail)
  const lags = stats.offsetTable.map(({ value: { figures } }) => {
    return figures === undefined ? 0 : figures.ready + figures.inflight + figures.waiting
  })
  return lags.length > 0 && lags.every((lag) => lag === 0)
}

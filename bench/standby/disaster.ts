// Measures the promotion of a standby whose primary site has gone silent under load, for each size of the log.
import { promote } from '../../e2e/cluster/network/standby/switches.ts'
import type { Samples } from '../report/result.ts'
import type { BenchOptions } from '../scenarios/scenario.ts'
import { measureSends } from '../scenarios/send.ts'
import { catchUpMs, peakLoad, REPLICATED, startSites, underLoad } from './load.ts'

const FILL_MESSAGE_BYTES = 32 << 10

export async function measureDisasters(options: BenchOptions, samples: Samples): Promise<void> {
  await using stack = new AsyncDisposableStack()
  // The lost site takes no part in a promotion, and further members would only slow down the filling.
  const { a, b, link } = await startSites(
    [{ name: REPLICATED, members: 1, hasStandby: true }],
    options,
    stack,
  )
  for (const sizeGb of options.sizesGb.toSorted((x, y) => x - y)) {
    await link.bypass(async () => {
      const leader = await a.leader(REPLICATED)
      const bytes = Math.max(1, sizeGb * 1e9 - (await a.status(leader)).logEnd)
      await measureSends(
        leader,
        { ...peakLoad(a), size: FILL_MESSAGE_BYTES, bytes, warmup: 0 },
        options,
      )
      await catchUpMs(a, b)
    })
    // Each site is lost once, so `a` is the primary again for the next size.
    for (const [round, lost] of [a, b].entries()) {
      const survivor = lost === a ? b : a
      await underLoad(lost, options, async () => {
        await link.cut()
        await lost.kill()
      })
      const { promotionMs, restartMs } = await promote(survivor, [REPLICATED])
      const { logEnd } = await survivor.status(survivor.brokers[0]!)
      samples.add('healthy', `${sizeGb} GB`, round, { promotionMs, restartMs, logGB: logEnd / 1e9 })
      await link.mend()
      await lost.start()
      await lost.untilFollowing()
    }
  }
}

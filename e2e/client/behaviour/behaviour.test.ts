// Tests Apogee's client with the servers that INTEROP_TARGET names. Both products pass the same scenarios.
import { after, before, describe, test } from 'node:test'
import { delayConf } from '../../harness/delay-levels.ts'
import { temporaryFolder } from '../../harness/processes.ts'
import { withSecondTry } from '../../harness/second-try.ts'
import { endTarget, startTarget } from '../../harness/start-target.ts'
import { chosenTarget, type Target } from '../../harness/target.ts'
import { broadcasting } from './broadcasting.ts'
import { consumption } from './consumption.ts'
import { conveniences } from './conveniences.ts'
import { explicit } from './explicit.ts'
import { offsets } from './offsets.ts'
import { ordered } from './ordered.ts'
import { popped } from './popping.ts'
import { refusals } from './refusals.ts'
import { requests } from './requests.ts'
import { retries } from './retries.ts'
import { type Behaviour, BehaviourContext } from './scenario.ts'
import { sends } from './sends.ts'
import { traces } from './traces.ts'
import { transactions } from './transactions.ts'

const behaviours = [
  ...sends,
  ...consumption,
  ...ordered,
  ...broadcasting,
  ...explicit,
  ...popped,
  ...retries,
  ...transactions,
  ...requests,
  ...offsets,
  ...traces,
  ...refusals,
  ...conveniences,
]

const brokerConf = {
  ...delayConf,
  traceTopicEnable: true,
  // The broker asks about open transactions after seconds instead of minutes.
  transactionCheckInterval: 1000,
  transactionTimeOut: 1000,
  // Apache's broker stores decisions in batches. With a longer interval it would ask again about transactions that are
  // already decided.
  transactionOpBatchInterval: 100,
}

describe(`behaviour of the client with ${chosenTarget()}`, { concurrency: 8 }, () => {
  const dir = temporaryFolder('behaviour')
  let target: Target

  before(async () => {
    target = await startTarget({ dir, brokerConf })
  })
  after(async () => {
    await endTarget(target)
  })

  for (const [index, behaviour] of behaviours.entries()) {
    const name = `Behaviour${index}`
    test(behaviour.name, { timeout: 180_000 }, async (t) => {
      const fault = chosenTarget() === 'apache' ? behaviour.apacheFault : undefined
      await withSecondTry(t, fault, (isSecond) => play(behaviour, isSecond ? `${name}Again` : name))
    })
  }

  async function play(behaviour: Behaviour, name: string): Promise<void> {
    const context = new BehaviourContext(target, name)
    try {
      await behaviour.run(context)
    } finally {
      await context.end()
    }
  }
})

import type { ClientProgram } from '../harness/client-program.ts'
import type { Target } from '../harness/target.ts'

export interface ScenarioContext {
  client: Pick<ClientProgram, 'run'>
  target: Target
  /** A name that no other scenario uses. */
  topic: string
  /** The store host of received messages, if it is not the broker's address. */
  storeHost?: string
  unique(): number
}

export interface Scenario {
  name: string
  /** Why the scenario can fail with Apache's servers too. Only a scenario with such a reason gets a second try. */
  apacheFault?: string
  run(context: ScenarioContext): Promise<void>
}

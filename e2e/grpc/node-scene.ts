import { after, before } from 'node:test'
import { apogeeCommand } from '../harness/apogee.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { ScenarioContext, warmUp } from './scenario.ts'
import { Sdk } from './sdks.ts'
import { type GrpcServers, startTarget } from './servers.ts'

/** The servers and the SDK for Node.js that the tests of one suite share. Create it inside the suite's `describe`. */
export class NodeScene {
  servers!: GrpcServers
  sdk!: Sdk
  context!: ScenarioContext

  constructor(name: string) {
    before(async () => {
      const dir = temporaryFolder(`grpc-${name}`)
      this.servers = await startTarget(dir)
      this.sdk = await Sdk.start('nodejs', this.servers.endpoints, dir)
      await warmUp(this.sdk, this.servers)
      this.context = new ScenarioContext(this.sdk, this.servers, name)
    })
    after(async () => {
      await this.sdk.kill()
      await this.servers.end()
    })
  }

  /** Runs a command of `apogee` against these servers, and returns its output. */
  command(...words: string[]): Promise<string> {
    return apogeeCommand([...words, '-n', this.servers.namesrvAddr])
  }
}

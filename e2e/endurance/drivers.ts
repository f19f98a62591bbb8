// One process for each client library, which hosts the applications of both deployments.
// e2e/combinations/application.ts describes the commands.
import { startSdkProcess } from '../grpc/sdks.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import { ClientProgram, requestTimeout } from '../harness/client-program.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { startGoClient } from '../harness/other-clients.ts'
import type { Client } from './profiles.ts'
import type { Site } from './site.ts'

export type Drivers = Readonly<Record<Client, ClientProgram>>

interface DeliveryLine {
  delivery: number
  group: string
  body: string
  properties: Record<string, string>
}

/** The drivers have no default addresses: each command names its deployment. */
export async function startDrivers(dir: string): Promise<Drivers> {
  const { requestTimeoutMs } = requestTimeout
  const timeout = requestTimeoutMs === undefined ? {} : { sendTimeoutMs: requestTimeoutMs }
  const [java, go, grpc] = await Promise.all([
    startJavaClient({
      version: rocketmqVersions.current,
      namesrvAddr: '',
      dir,
      heap: '1g',
      args: { defaults: true, tls: true, ...timeout },
    }),
    startGoClient('', '', dir),
    startSdkProcess('java', dir),
  ])
  return { java, go, grpc: new ClientProgram(grpc, requestTimeout) }
}

/** Records the deliveries to the site's groups, whose names begin with its own. */
export function handleDeliveries({ activities, ledger, name }: Site, drivers: Drivers): void {
  for (const [client, driver] of Object.entries(drivers)) {
    driver.onLine((line) => {
      if (!line.startsWith('{')) return
      const { body, delivery, group, properties }: DeliveryLine = JSON.parse(line)
      if (!group.startsWith(name)) return
      const outcome = ledger.deliver(group, properties['name'] ?? 'unnamed', body)
      void activities.attempt(`${client} delivery`, () =>
        driver.run('settle', { delivery, outcome }),
      )
    })
  }
}

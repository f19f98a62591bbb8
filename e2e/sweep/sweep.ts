// Sends every variant of every sample, and describes the outcomes in terms that do not depend on the product.
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { requestCodeName } from '@apogee/protocol'
import { ACCESS_SAMPLES, ADMIN_CHANGES, ADMIN_QUERIES } from './admin-samples.ts'
import { MESSAGE_SAMPLES } from './message-samples.ts'
import { NAMESRV_SAMPLES } from './namesrv-samples.ts'
import { type Prepared, type Sample, Scene, type Servers } from './scene.ts'
import { VALID, type Variant, variantsOf } from './variants.ts'

/** Keyed by sample, then by variant. Omits variants that have the same outcome as the valid request. */
export type Outcomes = Record<string, Record<string, string>>

export const REFUSED = 'refused'

/** Queries come first, because some list all topics, and invalid changes can damage Apache's tables. */
export const SAMPLES: readonly Sample[] = [
  ...ADMIN_QUERIES,
  ...MESSAGE_SAMPLES,
  ...ACCESS_SAMPLES,
  ...ADMIN_CHANGES,
  ...NAMESRV_SAMPLES,
]

export function titleOf({ code, name }: Sample): string {
  return name === undefined ? requestCodeName(code) : `${requestCodeName(code)} (${name})`
}

class Sweep {
  private readonly servers: Servers
  private scenes = 0

  constructor(servers: Servers) {
    this.servers = servers
  }

  async outcomesOf(sample: Sample): Promise<Record<string, string>> {
    let { request, scene } = await this.prepare(sample)
    const outcomes: Record<string, string> = {}
    for (const variant of variantsOf(request, sample.isBatch === true)) {
      const link = sample.server === 'namesrv' ? scene.namesrv : scene.broker
      if (variant.title !== VALID && (sample.isQuery !== true || link.isClosed)) {
        scene.close()
        ;({ request, scene } = await this.prepare(sample))
      }
      const outcome = await outcomeOf(sample, scene, request, variant)
      if (outcome !== outcomes[VALID]) outcomes[variant.title] = outcome
    }
    scene.close()
    return outcomes
  }

  private async prepare(sample: Sample): Promise<{ request: Prepared; scene: Scene }> {
    const scene = new Scene(this.servers, this.scenes++)
    return { request: { ...(await sample.prepare(scene)), code: sample.code }, scene }
  }
}

async function outcomeOf(
  { server }: Sample,
  scene: Scene,
  request: Prepared,
  variant: Variant,
): Promise<string> {
  const response = await (server === 'namesrv' ? scene.namesrv : scene.broker).call(
    variant.apply(request),
  )
  if (response?.code !== 0) return REFUSED
  const parts = ['accepted', scene.describe(response), (await request.effect?.()) ?? '']
  return parts.filter((part) => part !== '').join('; ')
}

export async function sweep(
  servers: Omit<Servers, 'absentAddr'>,
  samples: readonly Sample[],
): Promise<Outcomes> {
  await using absent = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  await once(absent, 'listening')
  const absentAddr = `127.0.0.1:${(absent.address() as AddressInfo).port}`
  const run = new Sweep({ ...servers, absentAddr })
  const outcomes: Outcomes = {}
  for (const sample of samples) {
    outcomes[titleOf(sample)] = await run.outcomesOf(sample)
  }
  return outcomes
}

import { type ClusterOptions, startCluster } from 'apogee'
import { ADMIN } from '../access/conf.ts'
import { ACCESS_SAMPLES } from './admin-samples.ts'
import type { Sample } from './scene.ts'
import { type Outcomes, SAMPLES, sweep } from './sweep.ts'

async function sweepCluster(
  options: ClusterOptions,
  samples: readonly Sample[],
): Promise<Outcomes> {
  await using cluster = await startCluster(options)
  const { address: brokerAddr, brokerName } = cluster.brokers[0]!
  const servers = { namesrvAddr: cluster.nameservers[0]!, brokerAddr, brokerName }
  return await sweep({ ...servers, ...(options.users && { keys: ADMIN }) }, samples)
}

/** Sweeps two embedded clusters. Only ACCESS_SAMPLES run with access control, which would reject many other variants. */
export async function sweepApogee(): Promise<Outcomes> {
  const others = SAMPLES.filter((sample) => !ACCESS_SAMPLES.includes(sample))
  const users = { [ADMIN.accessKey]: { password: ADMIN.secretKey, super: true } }
  return {
    ...(await sweepCluster({ config: { recallMessageEnable: true } }, others)),
    ...(await sweepCluster({ users }, ACCESS_SAMPLES)),
  }
}

import { brokerAccessConf } from '../access/conf.ts'
import { startApache } from '../harness/apache.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { type Outcomes, SAMPLES, sweep } from './sweep.ts'

const brokerConf = {
  authenticationMetadataProvider: brokerAccessConf['authenticationMetadataProvider']!,
  authorizationMetadataProvider: brokerAccessConf['authorizationMetadataProvider']!,
  enableLmq: true,
  enableMultiDispatch: true,
  // The sweep creates thousands of topics.
  enableSingleTopicRegister: true,
  mappedFileSizeConsumeQueue: 20 * 1000,
  messageDelayLevel: '1h 1h 1h 1h',
}

export async function sweepApache(): Promise<Outcomes> {
  const target = await startApache({ dir: temporaryFolder('sweep'), brokerConf })
  try {
    return await sweep(target, SAMPLES)
  } finally {
    await target.kill()
  }
}

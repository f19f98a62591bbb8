import { isReleaseRun } from '@apogee/base/testing'
import { rocketmqVersions } from './builds.ts'

const OLD: readonly string[] = ['java4', rocketmqVersions.last4]

/** Whether this run uses a client, which is given by its kind or its Java version. The release run omits Java 4. */
export function isClientInRun(client: string): boolean {
  return !(isReleaseRun() && OLD.includes(client))
}

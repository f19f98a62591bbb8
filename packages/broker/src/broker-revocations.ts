import { type Clock, runInSlices } from '@apogee/env'
import type { BrokerServices } from './broker-services.ts'

/** Ends the state that clients and peers hold on this broker as soon as their credential or permission is revoked. */
export function enforceRevocations(services: BrokerServices, clock: Clock): void {
  const { access, config, consumers, locks, pop, producers, trust } = services
  if (access === null) return
  access.revocations.onCheck(() => trust.enforce())
  access.revocations.onScan(function* (isRevoked) {
    yield* locks.revoke(isRevoked)
    yield* consumers.revoke(isRevoked)
    yield* producers.revoke(isRevoked)
    yield* services.recentProducers.revoke(isRevoked)
    yield* pop.lite.subscriptions.removeWhere((it) => isRevoked(it.caller, it.group, [it.topic]))
    yield* pop.polling.expireWhere((it) => isRevoked(it.caller, it.group, [it.topic]))
  })
  config.onChange((keys) => {
    access.revocations.check()
    // In a dry run, the broker's own proxy polls under its own name for clients that lack a permission.
    if (!keys.includes('accessControlDryRun')) return
    const steps = pop.polling.expireWhere(({ caller }) => caller.user === access.inner?.accessKey)
    runInSlices(clock, steps, () => {})
  })
}

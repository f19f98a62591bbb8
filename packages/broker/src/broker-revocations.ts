import type { BrokerServices } from './broker-services.ts'

/** Ends the state that clients and peers hold on this broker as soon as their credential or permission is revoked. */
export function enforceRevocations(services: BrokerServices): void {
  const { access, config, consumers, locks, pop, producers, trust } = services
  if (access === null) return
  access.revocations.onCheck((isRevoked) => {
    trust.enforce()
    locks.revoke(isRevoked)
    consumers.revoke(isRevoked)
    producers.revoke(isRevoked)
    services.recentProducers.revoke(isRevoked)
    pop.lite.subscriptions.removeWhere((it) => isRevoked(it.caller, it.group, [it.topic]))
    pop.polling.expireWhere((it) => isRevoked(it.caller, it.group, [it.topic]))
  })
  config.onChange((keys) => {
    access.revocations.check()
    // In a dry run, the broker's own proxy polls under its own name for clients that lack a permission.
    if (keys.includes('accessControlDryRun'))
      pop.polling.expireWhere(({ caller }) => caller.user === access.inner?.accessKey)
  })
}

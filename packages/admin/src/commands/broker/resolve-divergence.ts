import { divergenceText } from '@apogee/protocol'
import type { ResolveOptions } from '../../operations/divergence-operations.ts'
import { type AdminCommand, command } from '../command.ts'
import { BROKER_NAME } from '../shared/options.ts'
import { done } from '../shared/output.ts'

/** Codes 28, 106, and GIVE_UP_DIVERGED_LOG. */
export const brokerResolveDivergence: AdminCommand = command<
  ResolveOptions & { brokerName: string }
>({
  name: null,
  path: ['broker', 'resolve-divergence'],
  summary: 'Choose the side to keep when the logs of a master and its slave have diverged',
  options: [
    BROKER_NAME,
    {
      flags: '--keep <side>',
      key: 'keep',
      help: 'the side whose messages stay; the other side moves its own to diverged/ in its store',
      required: true,
      choices: ['master', 'slave'],
    },
    {
      flags: '-i, --brokerId <id>',
      key: 'slaveId',
      help: 'the slave, when several have diverged',
      type: 'int',
    },
  ],
  examples: [
    'broker resolve-divergence -b broker-a --keep master',
    'broker resolve-divergence -b broker-a --keep slave -i 2',
  ],
  async loss({ admin }, options) {
    const divergences = await admin.divergences.plan(options.brokerName, options)
    if (divergences.length === 0) return null
    const loser = options.keep === 'master' ? 'slave' : 'master'
    return `In ${options.brokerName}, ${divergences.map(divergenceText).join('; ')}. The ${loser} moves its part to diverged/ in its store, where no consumer gets it.`
  },
  async run({ admin }, options) {
    const { brokerName, keep } = options
    const { divergences, isFollowing } = await admin.divergences.resolve(brokerName, options)
    const value = { brokerName, keep, divergences, isFollowing }
    if (divergences.length === 0) return done(`${brokerName} has no divergence to resolve`, value)
    const state = isFollowing
      ? 'master and slave agree again'
      : 'the brokers are still copying; see cluster replicas'
    const before = divergences.map(divergenceText).join('\n')
    return done(`${before}\n${brokerName} keeps the ${keep}'s side: ${state}`, value)
  },
})

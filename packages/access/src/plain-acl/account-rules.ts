// Turns the rights of an account of ACL 1.0 into rules with the same verdicts.

import { isRetryTopic, RETRY_GROUP_TOPIC_PREFIX, replyTopicOf, SystemTopic } from '@apogee/protocol'
import { Action } from '@apogee/remoting'
import { ALL_ACTIONS, type PolicyType, type Rule } from '../model.ts'

/** Get shows a consumer its own offsets and lag, and no message that Sub would not. */
const READ = Action.Sub | Action.Get
const TRAFFIC = Action.Pub | Action.Sub

/** The actions of each permission. Any other word denies. */
export const PERMISSIONS: ReadonlyMap<string, number> = new Map([
  ['PUB', Action.Pub],
  ['SUB', READ],
  ['PUB|SUB', Action.Pub | READ],
  ['SUB|PUB', Action.Pub | READ],
  ['DENY', 0],
])

export interface AccountRights {
  readonly isAdmin: boolean
  readonly defaults: Readonly<Record<'Topic' | 'Group', number>>
  /** The actions for each listed resource, as `resourceOfEntry` names it. */
  readonly listed: ReadonlyMap<string, number>
}

/** An entry for a retry topic is one for its group. */
export function resourceOfEntry(type: 'Topic' | 'Group', name: string): string {
  const isOfGroup = type === 'Topic' && isRetryTopic(name)
  return isOfGroup ? `Group:${name.slice(RETRY_GROUP_TOPIC_PREFIX.length)}` : `${type}:${name}`
}

/**
 * A listed resource gets an Allow in the Custom policy, and a Deny in the Default policy that hides the default from it.
 * In one policy, the Deny would also win a request that needs either Pub or Sub. Every account may write traces and,
 * unless it lists the topic, answer requests.
 */
export function rulesOfAccount(rights: AccountRights, clusterName: string): Rule[] {
  const { defaults, isAdmin, listed } = rights
  const allowed = new Map<string, number>([
    [`Topic:${replyTopicOf(clusterName)}`, Action.Pub],
    ...listed,
  ])
  const trace = `Topic:${SystemTopic.TRACE}`
  allowed.set(trace, (allowed.get(trace) ?? 0) | Action.Pub)
  const hidden = isAdmin ? TRAFFIC : TRAFFIC | Action.Get
  return [
    ...[...allowed].map(([resource, actions]) => rule('Custom', resource, actions, 'Allow')),
    ...[...listed.keys()].map((resource) => rule('Default', resource, hidden, 'Deny')),
    rule('Default', 'Topic:*', defaults.Topic, 'Allow'),
    rule('Default', 'Group:*', defaults.Group, 'Allow'),
    rule('Default', '*', isAdmin ? ALL_ACTIONS & ~TRAFFIC : 0, 'Allow'),
    rule('Default', '*', isAdmin ? TRAFFIC : 0, 'Deny'),
  ].filter(({ actions }) => actions !== 0)
}

function rule(
  policy: PolicyType,
  resource: string,
  actions: number,
  decision: Rule['decision'],
): Rule {
  const meant = resource.startsWith('Group:') ? actions & ~Action.Pub : actions
  return { policy, resource, actions: meant, sourceIps: [], decision }
}

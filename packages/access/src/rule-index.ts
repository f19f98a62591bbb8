import { type IpNetwork, networkContains, parseIpNetwork } from '@apogee/base'
import type { ResourceType } from '@apogee/remoting'
import type { Rule } from './model.ts'

interface Entry {
  readonly rule: Rule
  readonly networks: readonly IpNetwork[]
}

/** For this many names, each of at most NAME_MAX characters, the matching prefixes are cached. */
const CACHED_NAMES_MAX = 1024
const NAME_MAX = 255

/** The rules of one policy for one type of resource. */
class TypeRules {
  readonly names = new Map<string, Entry[]>()
  /** `Topic:*` is the empty prefix. */
  readonly prefixes = new Map<string, Entry[]>()
  /** The lengths of the prefixes, longest first. */
  lengths: number[] = []
  private readonly cache = new Map<string, Entry[][]>()

  /** Returns the rules of each prefix of a name, those of the longest prefix first. */
  ofPrefixes(name: string): readonly Entry[][] {
    return this.cache.get(name) ?? this.search(name)
  }

  private search(name: string): Entry[][] {
    const found: Entry[][] = []
    for (const length of this.lengths) {
      const entries = length > name.length ? undefined : this.prefixes.get(name.slice(0, length))
      if (entries !== undefined) found.push(entries)
    }
    if (this.cache.size === CACHED_NAMES_MAX) this.cache.clear()
    if (name.length <= NAME_MAX) this.cache.set(name, found)
    return found
  }
}

class Policy {
  readonly types: Record<ResourceType, TypeRules> = {
    Topic: new TypeRules(),
    Group: new TypeRules(),
    Cluster: new TypeRules(),
  }
  /** The rules for `*`. */
  readonly any: Entry[] = []

  constructor(rules: readonly Rule[]) {
    for (const rule of rules) {
      const networks = rule.sourceIps.flatMap((text) => parseIpNetwork(text) ?? [])
      this.entriesOf(rule.resource).push({ rule, networks })
    }
    for (const type of Object.values(this.types)) {
      const lengths = new Set([...type.prefixes.keys()].map((prefix) => prefix.length))
      type.lengths = [...lengths].sort((a, b) => b - a)
    }
  }

  private entriesOf(resource: string): Entry[] {
    if (resource === '*') return this.any
    const colon = resource.indexOf(':')
    const type = this.types[resource.slice(0, colon) as ResourceType] as TypeRules | undefined
    // No request asks for a Namespace.
    if (type === undefined) return []
    const isPrefix = resource.endsWith('*')
    const table = isPrefix ? type.prefixes : type.names
    const name = resource.slice(colon + 1, isPrefix ? -1 : undefined)
    if (!table.has(name)) table.set(name, [])
    return table.get(name)!
  }
}

/**
 * Finds the rule of a user that decides a request. A search takes one lookup for the name and one for its prefixes,
 * however many rules there are.
 */
export class RuleIndex {
  private readonly policies: readonly Policy[]

  constructor(rules: readonly Rule[]) {
    this.policies = (['Custom', 'Default'] as const).map(
      (policy) => new Policy(rules.filter((rule) => rule.policy === policy)),
    )
  }

  /**
   * Returns the most specific rule that matches the resource, one of the actions and the address: a name, then the longer
   * prefix, then `Type:*`, then `*`. Deny wins a tie. The Default policy counts only when no Custom rule matches. With
   * `byNameOnly`, a wildcard can deny but not allow.
   */
  find(
    type: ResourceType,
    name: string,
    actions: number,
    host: Uint8Array,
    byNameOnly: boolean,
  ): Rule | null {
    for (const policy of this.policies) {
      const ofType = policy.types[type]
      let rule = match(ofType.names.get(name), actions, host, true)
      if (rule === null && ofType.lengths.length > 0) {
        for (const entries of ofType.ofPrefixes(name))
          rule ??= match(entries, actions, host, !byNameOnly)
      }
      rule ??= match(policy.any, actions, host, !byNameOnly)
      if (rule !== null) return rule
    }
    return null
  }
}

function match(
  entries: readonly Entry[] | undefined,
  actions: number,
  host: Uint8Array,
  mayAllow: boolean,
): Rule | null {
  if (entries === undefined) return null
  let allowing: Rule | null = null
  for (const { networks, rule } of entries) {
    if ((rule.actions & actions) === 0) continue
    if (rule.sourceIps.length > 0 && !isAmong(networks, host)) continue
    if (rule.decision === 'Deny') return rule
    if (mayAllow) allowing ??= rule
  }
  return allowing
}

function isAmong(networks: readonly IpNetwork[], host: Uint8Array): boolean {
  for (const network of networks) if (networkContains(network, host)) return true
  return false
}

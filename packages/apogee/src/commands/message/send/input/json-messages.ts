import { getNodeValue } from 'jsonc-parser'
import { didYouMean } from '../../../../cli/did-you-mean.ts'
import {
  type JsonNode,
  JsonSyntaxError,
  membersOf,
  parseJsonTree,
  writtenText,
} from '../../../../config/json-text.ts'
import {
  inputError,
  MESSAGE_MEMBERS,
  meantMember,
  messageOf,
  type Outgoing,
  type SharedParts,
  storedMessageOf,
} from './message-members.ts'

/** Members in the output of `tail` and `consume` that describe the stored message. */
const OF_THE_ORIGINAL: ReadonlySet<string> = new Set([
  'topic',
  'brokerName',
  'queueId',
  'queueOffset',
  'messageId',
  'offsetMessageId',
  'bornAt',
  'bornAtMs',
  'bornHost',
  'storedAt',
  'storedAtMs',
  'storeHost',
  'reconsumeTimes',
  'systemProperties',
])

/** Pairs of members that give the same part of a message. */
const RIVALS = [
  ['body', 'bodyBase64'],
  ['tag', 'tags'],
  ['key', 'keys'],
] as const

/** Number of unknown members that are reported by name. */
const NAMED_MAX = 20
/** Number of null bodies that are reported by line. */
const NULL_BODIES_MAX = 20

/** Makes messages from JSON objects. Numbers in bodies and properties stay as they are written. */
export class JsonMessages {
  private readonly warn: (text: string) => void
  private readonly reported = new Set<string>()
  private nullBodies = 0

  /** `warn` is called once for each name of a member that is not sent, and for null bodies. */
  constructor(warn: (text: string) => void) {
    this.warn = warn
  }

  /** `shared` gives what the object does not contain. Throws CLI_INPUT_INVALID. */
  message(label: string, text: string, shared: SharedParts): Outgoing {
    const members: Record<string, unknown> = {}
    const nodes = distinctMembers(objectOf(text, label), label, 'field')
    const isStored = nodes.has('messageId') && nodes.has('storedAt')
    for (const [name, node] of nodes) {
      if (isStored && name === 'decoded') continue
      const isKnown = OF_THE_ORIGINAL.has(name) || (isStored && ['flag', 'encoding'].includes(name))
      if (isKnown || MESSAGE_MEMBERS.includes(name))
        members[name] = memberValue(name, node, text, label)
      else this.unknown(name, label)
    }
    for (const [one, other] of RIVALS) {
      const [first, second] = [members[one] ?? null, members[other] ?? null]
      if (first === null || second === null || first === second) continue
      throw inputError(label, `${one} and ${other} set the same field; use only one`)
    }
    const message = (isStored ? storedMessageOf : messageOf)(members, label, shared)
    if (members['body'] === null && typeof members['bodyBase64'] !== 'string') this.nullBody(label)
    return message
  }

  private nullBody(label: string): void {
    if (++this.nullBodies > NULL_BODIES_MAX) return
    const rest = this.nullBodies === NULL_BODIES_MAX ? '; further null bodies are not reported' : ''
    this.warn(`${label}: body is null, and is sent as the text "null"${rest}`)
  }

  private unknown(name: string, label: string): void {
    if (this.reported.has(name)) return
    const meant = meantMember(name)
    const shown = JSON.stringify(name.slice(0, 80))
    if (meant !== null)
      throw inputError(label, `unknown message field ${shown}`, `did you mean ${meant}?`)
    if (this.reported.size > NAMED_MAX) return
    this.reported.add(name)
    if (this.reported.size > NAMED_MAX) {
      this.warn(`${label}: further unknown fields are ignored`)
      return
    }
    const similar = didYouMean(name, MESSAGE_MEMBERS)
    const hint =
      similar === null ? 'put custom data in body or properties' : `did you mean ${similar}?`
    this.warn(`${label}: unknown field ${shown} is ignored (${hint})`)
  }
}

function objectOf(text: string, label: string): JsonNode {
  let root: JsonNode
  try {
    root = parseJsonTree(text, 'strict')
  } catch (error) {
    // The parser calls itself for each level.
    if (error instanceof RangeError)
      throw inputError(label, 'arrays and objects are nested too deeply')
    if (!(error instanceof JsonSyntaxError)) throw error
    const { column, line, reason } = error
    const place = line === 1 ? `at character ${column}` : `on line ${line} of the value`
    throw inputError(label, `invalid JSON: ${reason} ${place}`)
  }
  if (root.type === 'object') return root
  throw inputError(label, 'expected a JSON object', 'use --lines to send each line as is')
}

function distinctMembers(object: JsonNode, label: string, kind: string): Map<string, JsonNode> {
  const members = new Map<string, JsonNode>()
  for (const { name, value } of membersOf(object)) {
    if (members.has(name)) throw inputError(label, `duplicate ${kind} ${JSON.stringify(name)}`)
    members.set(name, value)
  }
  return members
}

function memberValue(name: string, node: JsonNode, text: string, label: string): unknown {
  if (name === 'properties' && node.type === 'object') {
    const properties = [...distinctMembers(node, label, 'property')].map(([property, value]) => {
      return [
        property,
        value.type === 'number' ? writtenText(text, value) : plainValue(value, label),
      ]
    })
    return Object.fromEntries(properties)
  }
  const isJsonBody = name === 'body' && node.type !== 'string' && node.type !== 'null'
  return isJsonBody ? writtenText(text, node) : plainValue(node, label)
}

function plainValue(node: JsonNode, label: string): unknown {
  const value: unknown = getNodeValue(node)
  if (![value].flat().some((one) => typeof one === 'string' && !one.isWellFormed())) return value
  const reason = 'a string contains an unpaired surrogate, which UTF-8 cannot encode'
  throw inputError(label, reason, 'use bodyBase64 for binary data')
}

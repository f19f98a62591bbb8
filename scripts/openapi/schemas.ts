// Turns TypeScript types into JSON schemas. A tag such as `@maximum 500` in the comment of a member becomes that keyword.
import {
  type Checker,
  SymbolFlags,
  type Type,
  TypeFlags,
  type Symbol as TypeSymbol,
} from 'typescript/unstable/sync'

export type JsonSchema = Record<string, unknown>

/** The limits of inputs whose comments name no others. Every number in an input is a count, an offset or a time. */
const INPUT = {
  string: { type: 'string', minLength: 1, maxLength: 4096 },
  number: { type: 'integer', minimum: 0, maximum: Number.MAX_SAFE_INTEGER },
  array: { maxItems: 100_000 },
}

export class Schemas {
  /** The interfaces that outputs refer to. */
  readonly named: Map<string, JsonSchema> = new Map()
  private readonly owners = new Map<string, number>()
  private readonly checker: Checker

  constructor(checker: Checker) {
    this.checker = checker
  }

  /** Returns a schema without references, which has limits and allows no unknown members. */
  ofInput(type: Type): JsonSchema {
    return this.of(type, true)
  }

  ofOutput(type: Type): JsonSchema {
    return this.of(type, false)
  }

  private of(type: Type, isInput: boolean): JsonSchema {
    const { checker } = this
    if (type.flags & TypeFlags.Boolean) return { type: 'boolean' }
    if (type.flags & TypeFlags.Null) return { type: 'null' }
    if (type.flags & TypeFlags.String) return isInput ? INPUT.string : { type: 'string' }
    if (type.flags & TypeFlags.Number) return isInput ? INPUT.number : { type: 'number' }
    if (type.isLiteralType()) return { enum: [type.value] }
    if (type.isUnionType()) return this.ofUnion(type.getTypes(), isInput)
    if (type.isTypeReference()) {
      const parts = checker.getTypeArguments(type)
      if (checker.isArrayType(type)) {
        return {
          type: 'array',
          items: this.of(parts[0]!, isInput),
          ...(isInput ? INPUT.array : {}),
        }
      }
      if (/^(?:Readonly)?Map$/.test(type.getSymbol()?.name ?? '')) {
        return { type: 'object', additionalProperties: this.of(parts[1]!, isInput) }
      }
    }
    if (!type.isObjectType() && !type.isIntersectionType()) {
      throw new Error(`${checker.typeToString(type)} has no form in JSON`)
    }
    return isInput || !type.isClassOrInterface()
      ? this.ofObject(type, isInput)
      : this.reference(type)
  }

  private ofUnion(types: readonly Type[], isInput: boolean): JsonSchema {
    const parts = types
      .filter(({ flags }) => !(flags & TypeFlags.Undefined))
      .map((one) => this.of(one, isInput))
    const values = parts.flatMap((part) => (part['enum'] as unknown[] | undefined) ?? [])
    const isBoolean = values.length === 2 && values.every((value) => typeof value === 'boolean')
    const literal = isBoolean ? [{ type: 'boolean' }] : [{ enum: values }]
    const all = [...(values.length > 0 ? literal : []), ...parts.filter((part) => !part['enum'])]
    return all.length === 1 ? all[0]! : { anyOf: all }
  }

  private reference(type: Type): JsonSchema {
    const { name } = type.getSymbol()!
    if ((this.owners.get(name) ?? type.id) !== type.id)
      throw new Error(`two types are called ${name}`)
    if (!this.owners.has(name)) {
      this.owners.set(name, type.id)
      this.named.set(name, this.ofObject(type, false))
    }
    return { $ref: `#/components/schemas/${name}` }
  }

  private ofObject(type: Type, isInput: boolean): JsonSchema {
    const members = this.checker.getPropertiesOfType(type)
    const [index] = this.checker.getIndexInfosOfType(type)
    if (index !== undefined)
      return { type: 'object', additionalProperties: this.of(index.valueType, isInput) }
    const required = members
      .filter(({ flags }) => !(flags & SymbolFlags.Optional))
      .map(({ name }) => name)
    return {
      type: 'object',
      ...(required.length > 0 ? { required } : {}),
      properties: Object.fromEntries(members.map((one) => [one.name, this.ofMember(one, isInput)])),
      ...(isInput ? { additionalProperties: false } : {}),
    }
  }

  private ofMember(member: TypeSymbol, isInput: boolean): JsonSchema {
    const { checker } = this
    const schema = this.of(checker.getTypeOfSymbol(member)!, isInput)
    const description = member.getDocumentationComment(checker).replace(/\s+/g, ' ').trim()
    const keywords = Object.fromEntries(
      member
        .getJsDocTags(checker)
        .map(({ name, text = '' }) => [name, /^\d+\s*$/.test(text) ? Number(text) : text.trim()]),
    )
    const values = schema['additionalProperties']
    // The keywords of a record are for its values.
    const own =
      typeof values === 'object' ? { additionalProperties: { ...values, ...keywords } } : keywords
    return { ...schema, ...own, ...(description === '' ? {} : { description }) }
  }
}

/**
 * A value read from JSON. Java's longs are numbers here: exact up to 2^53−1 and rounded beyond. Objects are always
 * {@link JsonMap}s and never plain objects, because keys can have any name, even `__proto__` and `constructor` (both are
 * legal topic names).
 */
export type JsonValue = null | boolean | number | string | JsonValue[] | JsonMap

/** A member whose key is itself an object. fastjson writes a map with MessageQueue keys in this way. */
export interface JsonPair {
  readonly key: JsonMap
  readonly value: JsonValue
}

const NO_PAIRS: readonly JsonPair[] = []

/** A JSON object, or a fastjson map. Integer keys are stored as decimal text, no matter whether they were quoted. */
export class JsonMap {
  /**
   * Members with a string or integer key, in the order in which the keys first appeared. When a key occurs twice, the
   * last value counts.
   */
  readonly fields: Map<string, JsonValue> = new Map()
  /** See JsonLimits. */
  readonly hasExactKeys: boolean
  private objectKeyed: JsonPair[] | null = null

  constructor(hasExactKeys = false) {
    this.hasExactKeys = hasExactKeys
  }

  /** Members whose key is an object. */
  get pairs(): readonly JsonPair[] {
    return this.objectKeyed ?? NO_PAIRS
  }

  get(key: string): JsonValue | undefined {
    return this.fields.get(key)
  }

  addPair(key: JsonMap, value: JsonValue): void {
    this.objectKeyed ??= []
    this.objectKeyed.push({ key, value })
  }
}

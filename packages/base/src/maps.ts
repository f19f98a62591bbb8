/** Sets an entry and returns its value: `map.get(key) ?? insert(map, key, [])` allocates only for a new key. */
export function insert<K, V>(
  map: { set(key: K, value: V): unknown },
  key: K,
  value: NoInfer<V>,
): V {
  map.set(key, value)
  return value
}

/** Like `insert`, for a cache: evicts the oldest entry when the map exceeds `sizeMax`. */
export function insertBounded<K, V>(map: Map<K, V>, key: K, value: NoInfer<V>, sizeMax: number): V {
  if (map.set(key, value).size > sizeMax) map.delete(map.keys().next().value!)
  return value
}

/** Removes and returns the oldest of the entries with the lowest count. It scans the map, which must not be empty. */
export function evictRarest<K, V>(map: Map<K, V>, countOf: (value: V) => number): V {
  let rarest = map.entries().next().value!
  for (const entry of map) {
    if (countOf(entry[1]) < countOf(rarest[1])) rarest = entry
    if (countOf(rarest[1]) <= 1) break
  }
  map.delete(rarest[0])
  return rarest[1]
}

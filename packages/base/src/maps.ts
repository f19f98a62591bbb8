/** Sets an entry and returns its value: `map.get(key) ?? insert(map, key, [])` allocates only for a new key. */
export function insert<K, V>(
  map: { set(key: K, value: V): unknown },
  key: K,
  value: NoInfer<V>,
): V {
  map.set(key, value)
  return value
}

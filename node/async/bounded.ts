// Bounds a map or set. Both keep the order of insertion, so the first entry is the oldest.

/** Removes the oldest entry of a map or set that has more than `max`. Returns its key, if it has removed one. */
export function evictOldest<K>(entries: Map<K, unknown> | Set<K>, max: number): K | undefined {
  if (entries.size <= max) return undefined
  const oldest = entries.keys().next().value!
  entries.delete(oldest)
  return oldest
}

/** Sets a key as the newest of a map, and drops the oldest one if there are then more than `max`. */
export function setNewest<K, V>(map: Map<K, V>, key: K, value: V, max: number): void {
  map.delete(key)
  map.set(key, value)
  evictOldest(map, max)
}

/** Adds an item as the newest of a set, and drops the oldest one if there are then more than `max`. */
export function addNewest<T>(set: Set<T>, item: T, max: number): void {
  set.delete(item)
  set.add(item)
  evictOldest(set, max)
}

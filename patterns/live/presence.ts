import { encodeValue, readKey, readName } from './entries.ts'
import { currentState, type LiveReader, liveReader } from './handle.ts'

/** A list of who is there, to which each actor adds its own entries. */
export interface Presence<T> extends LiveReader<T> {
  /**
   * Adds an entry with a copy of the value. It stays until you dispose of the result, and is hidden while this actor is
   * down. Each call adds its own entry, so a user with two tabs has two. It does not wait for other actors.
   *
   * An actor that requires grants leaves the entry out, and logs a warning, unless this one has `publish NAME`.
   *
   * @param key 1 to 1,024 bytes
   * @param value any value that a call can carry, except a stream; at most 64 KiB when encoded
   * @throws InvalidArgument if the key or the value is invalid
   * @throws LimitExceeded if this actor has 100,000 entries or 16 MiB here, or its first entry needs a 17th group
   */
  add(key: string, value: T): Promise<Disposable>
}

/**
 * Returns a handle to a presence. It needs no declaration and opens nothing, so it can be a constant of a module. Its
 * methods reject with `NO_ACTOR` when no actor is running, and with `ONLY_A_GUEST` in a guest.
 *
 * @param name 1 to 100 bytes, without `#`
 * @throws InvalidArgument if the name is invalid
 * @example
 * ```ts
 * const online = presence<{ room: string }>('online')
 * using _entry = await online.add('ada', { room: 'lobby' })
 * for await (const { added, removed } of online.watch()) console.log(added, removed)
 * ```
 */
export function presence<T = unknown>(name: string): Presence<T> {
  name = readName(name)
  return {
    ...liveReader<T>(name, (state) => state.presence(name)),
    async add(key, value) {
      readKey(key)
      const encoded = encodeValue(value)
      return { [Symbol.dispose]: (await currentState()).presence(name).add(key, encoded) }
    },
  }
}

import { exposeBuiltin, type ExposedModule } from '../../rpc/functions/exposed.ts'
import { encodeValue, MAP_PREFIX, readKey, readName } from './entries.ts'
import { currentState, type LiveReader, liveReader } from './handle.ts'

/** A map in the memory of its *keepers*: the actors that list it in `modules`. Any other actor mirrors one of them. */
export interface SharedMap<T> extends LiveReader<T>, ExposedModule {
  /** Returns a copy of a key's value, or undefined. It waits and throws as `list` does. */
  get(key: string): Promise<T | undefined>
  /**
   * Sets a key to a copy of the value. It replaces every write that its keeper has seen, whatever the clocks say. Among
   * concurrent writes, a set beats a delete, and the clocks pick among sets.
   *
   * Resolves when all keepers have the write, or after 1 s when two have, so that it survives one crash. A lone keeper
   * needs an arbiter instead. This actor's later reads show the write. A cancel point; a cancelled write may still spread.
   *
   * @param key 1 to 1,024 bytes
   * @param value any value that a call can carry, except a stream; at most 64 KiB when encoded
   * @throws InvalidArgument if the key or the value is invalid
   * @throws LimitExceeded if the map would have over 100,000 entries or 16 MiB
   * @throws GreenroomError `NOT_DELIVERED` if the write was not confirmed within 10 s, or its keeper has died. It may
   *   still spread. After `NO_MEMBER` or `NOT_SYNCED`, nothing was written.
   * @throws NotGranted if the keeper requires grants, and this actor lacks `publish NAME` or `subscribe NAME`
   */
  set(key: string, value: T): Promise<void>
  /**
   * Deletes a key, if its keeper has it. It resolves and throws as `set` does.
   *
   * A keeper that was cut off does not bring the key back while any keeper or mirror that has seen the delete lives. A
   * mirror without `publish NAME` cannot tell that keeper, so it hides the key only from its own reads.
   */
  delete(key: string): Promise<void>
}

/**
 * Returns a handle to a shared map. It opens nothing, so it can be a constant of a module. Its methods reject with
 * `NO_ACTOR` when no actor is running, and with `ONLY_A_GUEST` in a guest. When its last keeper stops, the map is gone.
 *
 * @param name 1 to 100 bytes, without `#`
 * @throws InvalidArgument if the name is invalid
 * @example
 * ```ts
 * const flags = sharedMap<boolean>('flags')
 * await joinMesh({ modules: [flags] })
 * await flags.set('beta', true)
 * console.log(await flags.get('beta'))
 * ```
 */
export function sharedMap<T = unknown>(name: string): SharedMap<T> {
  name = readName(name)
  const write = async (key: string, value: Uint8Array | undefined): Promise<void> => {
    await (await currentState()).map(name).write(key, value)
  }
  return {
    ...exposeBuiltin(MAP_PREFIX + name),
    ...liveReader<T>(name, (state) => state.map(name)),
    async get(key) {
      readKey(key)
      const state = await currentState()
      return (await state.get(state.map(name), key)) as T | undefined
    },
    set: async (key, value) => await write(readKey(key), encodeValue(value)),
    delete: async (key) => await write(readKey(key), undefined),
  }
}

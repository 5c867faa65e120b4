import { pack } from '../store/format.ts'

/** Users who arrive or leave within this time are announced together. @limit Internal */
const PRESENCE_BATCH_MS = 100
/**
 * The first list of `presence()` waits this long for watches that are still arriving, as after a change of replica.
 * @limit Internal
 */
const PRESENCE_SETTLE_MS = 300
/** A user stays listed this long after a watch has ended, so that a reconnect or a reload does not show. @limit Internal */
const PRESENCE_LINGER_MS = 1_000

class KeyPresence {
  /** The number of watches of each user. */
  readonly watches = new Map<string, number>()
  readonly followers = new Set<() => void>()
  isSettled = false
  packed: string | undefined
  timer: NodeJS.Timeout | undefined
}

/**
 * Who watches the keys of this replica. All gateways send a key's watches to the same replica, so it sees them all. Nothing
 * is stored or gossiped: the next replica learns the users from the watches that move there.
 */
export class Presence {
  readonly #keys = new Map<string, KeyPresence>()

  /** Counts a user's watch, until the returned function is called. */
  enter(path: string, user: string): () => void {
    this.#count(path, user, 1)
    const leave = (): void => this.#count(path, user, -1)
    return () => void setTimeout(leave, PRESENCE_LINGER_MS).unref()
  }

  /** Returns a function that stops following. */
  follow(path: string, onChange: () => void): () => void {
    const key = this.#keyOf(path)
    key.followers.add(onChange)
    if (!key.isSettled) announceSoon(key)
    return () => {
      key.followers.delete(onChange)
      this.#forgetIfUnused(path, key)
    }
  }

  /** Whether a followed key's list may be sent. Its followers are called as soon as it may. */
  isSettled(path: string): boolean {
    return this.#keys.get(path)!.isSettled
  }

  /** The sorted users of a followed key. */
  packedUsers(path: string): string {
    const key = this.#keys.get(path)!
    key.packed ??= pack([...key.watches.keys()].sort(), 'presence')
    return key.packed
  }

  #count(path: string, user: string, step: 1 | -1): void {
    const key = this.#keyOf(path)
    const usersBefore = key.watches.size
    const count = (key.watches.get(user) ?? 0) + step
    if (count === 0) key.watches.delete(user)
    else key.watches.set(user, count)
    if (key.watches.size !== usersBefore) announceSoon(key)
    this.#forgetIfUnused(path, key)
  }

  #keyOf(path: string): KeyPresence {
    return this.#keys.getOrInsertComputed(path, () => new KeyPresence())
  }

  #forgetIfUnused(path: string, key: KeyPresence): void {
    if (key.watches.size + key.followers.size > 0) return
    clearTimeout(key.timer)
    this.#keys.delete(path)
  }
}

function announceSoon(key: KeyPresence): void {
  key.packed = undefined
  if (key.followers.size === 0) return
  const delayMs = key.isSettled ? PRESENCE_BATCH_MS : PRESENCE_SETTLE_MS
  key.timer ??= setTimeout(() => {
    key.timer = undefined
    key.isSettled = true
    for (const onChange of key.followers) onChange()
  }, delayMs).unref()
}

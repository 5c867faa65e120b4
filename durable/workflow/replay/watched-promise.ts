// What promise-watch.ts knows of one promise.

/**
 * `all`, `race` and `custom` are combinators, which may wait for several branches. Libraries construct custom ones. A relay awaits
 * other promises without a call of the hooks. An operation is what `flow` returns.
 */
export type Role = 'all' | 'race' | 'custom' | 'relay' | 'operation' | 'plain'

/** By the built-in function that creates a promise. */
const ROLES = new Map<string | null | undefined, Role>([
  ['all', 'all'],
  ['allSettled', 'all'],
  ['race', 'race'],
  ['any', 'race'],
  ['Promise', 'custom'],
  ['withResolvers', 'custom'],
  ['fromAsync', 'relay'],
  ['disposeAsync', 'relay'],
])

export interface Watched {
  readonly promise: Promise<unknown>
  readonly onSettled: (one: Watched) => void
  readonly role: Role
  /** The role at the start of its chain of `then`. */
  readonly origin: Role
  /** The promise that it handles. */
  parent: Watched | undefined
  /** Set for `all` and `race`. */
  readonly inputs: Watched[] | undefined
  handlers: number
  /** Its place in the order of all settlements, not a time. It is 0 while the promise is pending. */
  settledAt: number
}

/** Returns the given object as its instance, so that a subclass adds its private fields to that. */
class Identity {
  constructor(target: object) {
    return target
  }
}

/** Keeps a promise's record in a private field. In a WeakMap, each short run would survive the young collections. */
export class Records extends Identity {
  #record: Watched | undefined

  static add(record: Watched): void {
    new Records(record.promise).#record = record
  }

  static of(promise: object): Watched | undefined {
    return #record in promise ? promise.#record : undefined
  }
}

export function isPending({ settledAt }: Watched): boolean {
  return settledAt === 0
}

/** Whether an input of a decided race is still at work, and is no timer or signal. */
export function isLoser(one: Watched): boolean {
  return isPending(one) && one.origin !== 'custom'
}

/** Whether a race's input is a step that has ended, and that the code has not used before. */
export function isUnusedResult(one: Watched): boolean {
  return one.origin === 'operation' && !isPending(one) && one.handlers === 1
}

/** @param creator the built-in function that has created the promise, if any */
export function roleOf(creator: NodeJS.CallSite | undefined): Role {
  // This serves `for await` over a list of promises.
  if (creator?.getTypeName() === 'Async-from-Sync Iterator') return 'relay'
  return ROLES.get(creator?.getFunctionName()) ?? 'plain'
}

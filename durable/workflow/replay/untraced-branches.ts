// Notices when the hooks cannot show what awaits a branch. It may be a race, so its steps settle in the order of their ends, as
// in plain JavaScript. Other steps keep the order of their calls, which release 0.6.0 can replay, and which survives a change into a loop.
import { isPending, isUnawaitedCall, type Watched } from './watched-promise.ts'

/** The files of the common libraries that never choose among branches, and of Node's timers. */
const NEVER_RACES = /[\\/]node_modules[\\/]p-(limit|map|queue|retry|throttle|timeout)[\\/]|^node:timers/

export class UntracedBranches {
  /** Promises that any branch may settle, and steps that a subclass of `Promise` handles. */
  readonly #opaque = new Set<Watched>()
  /** Results of `then`. If nothing awaits one, its callback may settle a promise that is not native, such as Bluebird's. */
  readonly #chains = new Set<Watched>()
  /** Results of async functions, which may do the same. */
  readonly #calls = new Set<Watched>()

  get exist(): boolean {
    return (
      has(1, this.#opaque, isPending) || has(1, this.#chains, isUnawaitedChain) || has(2, this.#calls, isUnawaitedCall)
    )
  }

  addOpaque(promise: Watched, creator?: NodeJS.CallSite): void {
    if (mayRace(creator)) this.#opaque.add(promise)
  }

  addChain(chain: Watched, creator: NodeJS.CallSite | undefined): void {
    // The engine calls `then` to resolve one promise with another. At most Node's task queue is then on the stack.
    const isByEngine = creator?.getFileName()?.startsWith('node:') ?? true
    if (!isByEngine && mayRace(creator)) this.#chains.add(chain)
  }

  addCall(call: Watched, creator: NodeJS.CallSite | undefined): void {
    if (mayRace(creator)) this.#calls.add(call)
  }

  recordSettled(promise: Watched): void {
    this.#opaque.delete(promise)
    this.#chains.delete(promise)
    this.#calls.delete(promise)
    if (promise.role !== 'race') return
    // A timeout that has lost may never settle.
    for (const input of promise.inputs!) if (input.handlers === 1) this.#opaque.delete(input)
  }
}

/** Whether so many promises match. It drops the others on its way, so that no later call tests them again. */
function has(count: number, promises: Set<Watched>, matches: (promise: Watched) => boolean): boolean {
  let found = 0
  for (const promise of promises) {
    if (matches(promise)) found += 1
    else promises.delete(promise)
    if (found === count) return true
  }
  return false
}

function isUnawaitedChain(chain: Watched): boolean {
  return isPending(chain) && chain.handlers === 0
}

function mayRace(creator: NodeJS.CallSite | undefined): boolean {
  return !NEVER_RACES.test(creator?.getFileName() ?? '')
}

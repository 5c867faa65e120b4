// Notices when the hooks cannot show what awaits a branch. It may be a race, so its steps settle in the order of their ends, as
// in plain JavaScript. Other steps keep the order of their calls, which release 0.6.0 can replay, and which survives a change into a loop.
import { isPending, isUnawaitedCall, type Watched } from './watched-promise.ts'

/** The files of the common libraries that never choose among branches, and of Node's timers. */
const NEVER_RACES = /[\\/]node_modules[\\/]p-(limit|map|queue|retry|throttle|timeout)[\\/]|^node:timers/

export class UntracedBranches {
  /** Promises that any branch may settle, and steps that a subclass of `Promise` handles. */
  #opaque: Watched[] = []
  /** Results of `then`. If nothing awaits one, its callback may settle a promise that is not native, such as Bluebird's. */
  #chains: Watched[] = []
  /** Results of async functions, which may do the same. */
  #calls: Watched[] = []

  get exist(): boolean {
    this.prune()
    return this.#opaque.length > 0 || this.#chains.length > 0 || this.#calls.length > 1
  }

  addOpaque(promise: Watched, creator?: NodeJS.CallSite): void {
    if (mayRace(creator)) this.#opaque.push(promise)
  }

  addChain(chain: Watched, creator: NodeJS.CallSite | undefined): void {
    // The engine calls `then` to resolve one promise with another. At most Node's task queue is then on the stack.
    const isByEngine = creator?.getFileName()?.startsWith('node:') ?? true
    if (!isByEngine && mayRace(creator)) this.#chains.push(chain)
  }

  addCall(call: Watched, creator: NodeJS.CallSite | undefined): void {
    if (mayRace(creator)) this.#calls.push(call)
  }

  prune(): void {
    this.#opaque = this.#opaque.filter(isPending)
    this.#chains = this.#chains.filter((chain) => isPending(chain) && chain.handlers === 0)
    this.#calls = this.#calls.filter(isUnawaitedCall)
  }
}

function mayRace(creator: NodeJS.CallSite | undefined): boolean {
  return !NEVER_RACES.test(creator?.getFileName() ?? '')
}

// Finds races that are not made with the built-in `Promise.race` or `Promise.any`. Their steps need the order of their ends too.
// Other joins keep the order of the calls, which release 0.6.0 can replay, and which survives a change into a loop.
import { isInPackage } from '../../node/errors/stack-place.ts'
import { isPending, type Watched } from './watched-promise.ts'

/** Libraries' names for the function, as in `Bluebird.any`, `async.race` and `pSome`, or for its file, as in RxJS. */
const RACE_FUNCTION = /(^p?|\.)(race|any|some|firstValueFrom)$/i
const RACE_FILE = /[\\/]race\.js$/

/** A promise that the code settles by hand. It may be a race if it has several sources. */
interface Constructed {
  readonly promise: Watched
  /** The promises whose `then` the program has called since. */
  readonly chains: Set<Watched>
  /** The steps that async functions await inside its executor. */
  readonly steps: Set<Watched>
}

export class CustomRaces {
  #rivals: Watched[] = []
  /** The last of this turn. */
  #constructed: Constructed | undefined

  get isOpen(): boolean {
    this.#rivals = this.#rivals.filter(isPending)
    return this.#rivals.length > 0
  }

  get isConstructing(): boolean {
    return this.#constructed !== undefined && isPending(this.#constructed.promise)
  }

  noteConstructed(promise: Watched): void {
    this.#constructed = { promise, chains: new Set(), steps: new Set() }
  }

  endTurn(): void {
    this.#constructed = undefined
  }

  /** @param frames the stack of the code that gives the promise a handler */
  noteHandler(handled: Watched, frames: readonly NodeJS.CallSite[]): void {
    if (frames.some(isRaceFrame)) this.#rivals.push(handled)
    else if (!this.isConstructing) return
    else if (isCalledByProgram('then', frames.slice(0, 2))) this.#addSource(this.#constructed!.chains, handled)
    else if (handled.role === 'operation' && isCalledByProgram('Promise', frames))
      this.#addSource(this.#constructed!.steps, handled)
  }

  #addSource(sources: Set<Watched>, handled: Watched): void {
    // A chain of `then` counts once.
    if (handled.parent !== undefined) sources.delete(handled.parent)
    sources.add(handled)
    if (sources.size > 1) this.#rivals.push(...sources.values().take(1), handled)
  }
}

function isRaceFrame(frame: NodeJS.CallSite): boolean {
  if (frame.isAsync()) return false
  return RACE_FUNCTION.test(frame.getFunctionName() ?? '') || RACE_FILE.test(frame.getFileName() ?? '')
}

function isCalledByProgram(builtIn: string, frames: readonly NodeJS.CallSite[]): boolean {
  const file = frames.find((_, at) => frames[at - 1]?.getFunctionName() === builtIn)?.getFileName()
  return typeof file === 'string' && !isInPackage(file)
}

// Finds races that are not made with the built-in `Promise.race` or `Promise.any`. Their steps need the order of their ends too.
// Other joins keep the order of the calls, which release 0.6.0 can replay, and which survives a change into a loop.
import { isInPackage } from '../../../node/errors/stack-place.ts'
import { isPending, type Watched } from './watched-promise.ts'

/** Libraries' names for the function, as in `Bluebird.any`, `async.race` and `pSome`. */
const RACE_FUNCTION = /(^p?|\.)(race|any|some|firstValueFrom)$/i
/** The operators of RxJS show only in the names of their files. */
const RACE_FILE = /[\\/]race\.js$/
const ALL_FILE = /[\\/](forkJoin|combineLatest|zip|toArray)\.js$/
/** Libraries' names for functions that wait for every branch. A join with any other name counts as a race. */
const ALL_FUNCTION = /(^p?|\.)(all|settle|props|map|each|filter|parallel|awaitable$)/i

/** A promise that the program or a library settles by hand, and what it has done right after constructing that. */
interface Constructed {
  readonly promise: Watched
  /** The results of its calls of `then`. */
  readonly chains: Watched[]
  /** The steps that async functions await inside the executor. */
  readonly steps: Set<Watched>
}

export class CustomRaces {
  #rivals: Watched[] = []
  /** Those of this turn, and the one whose sources the code may be adding. */
  readonly #constructed: Constructed[] = []
  #current: Constructed | undefined
  /** By function, the promise that a library has last constructed in this turn. */
  readonly #ofLibraries = new Map<string, Constructed>()

  get isOpen(): boolean {
    this.endTurn()
    this.#rivals = this.#rivals.filter(isPending)
    return this.#rivals.length > 0
  }

  get isConstructing(): boolean {
    return this.#current !== undefined || this.#ofLibraries.size > 0
  }

  /** @param frames the stack of the code that constructs the promise */
  recordConstructed(promise: Watched, frames: readonly NodeJS.CallSite[]): void {
    const constructed: Constructed = { promise, chains: [], steps: new Set() }
    this.#constructed.push(constructed)
    this.#current = isCalledByProgram(frames) ? constructed : undefined
    const caller = callerIn(frames)
    if (this.#current === undefined && caller !== undefined && !ALL_FUNCTION.test(caller.getFunctionName() ?? ''))
      this.#ofLibraries.set(functionOf(caller), constructed)
  }

  /** The steps so far belong to a built-in join, as when a hand-made timeout wraps a `Promise.all`. */
  recordJoin(): void {
    this.#current?.steps.clear()
  }

  /** @param frames the stack of the code that gives a promise a handler @param chain the result of that */
  recordHandler(handled: Watched, frames: readonly NodeJS.CallSite[], chain?: Watched): void {
    if (isInLibrarysRace(frames)) return void this.#rivals.push(handled)
    const names = frames.map((frame) => frame.getFunctionName())
    const constructed = isCalledByProgram(frames) ? this.#current : this.#findInLibrary(frames)
    if (chain !== undefined && names[0] === 'then') constructed?.chains.push(chain)
    else if (handled.role === 'operation' && names.includes('Promise'))
      (constructed ?? this.#current)?.steps.add(handled)
  }

  /** A constructed promise may be a race if several branches end in it, and so in chains that nothing awaits. */
  endTurn(): void {
    this.#current = undefined
    this.#ofLibraries.clear()
    for (const { promise, chains, steps } of this.#constructed.splice(0)) {
      const ends = chains.filter(({ handlers }) => handlers === 0)
      const branches = Math.max(steps.size, new Set(ends.map(startOf)).size)
      if (branches > 1 && isPending(promise)) this.#rivals = this.#rivals.concat(ends, [...steps])
    }
  }

  /** Libraries construct many promises, so one counts only while the function that has constructed it runs. */
  #findInLibrary(frames: readonly NodeJS.CallSite[]): Constructed | undefined {
    if (hasFile(frames, ALL_FILE)) return undefined
    return frames
      .values()
      .map((frame) => this.#ofLibraries.get(functionOf(frame)))
      .find(Boolean)
  }
}

/** Identifies a function by its place, because a minifier removes its name. */
function functionOf(frame: NodeJS.CallSite): string {
  return `${frame.getFileName()}:${frame.getEnclosingLineNumber()}:${frame.getEnclosingColumnNumber()}`
}

function hasFile(frames: readonly NodeJS.CallSite[], pattern: RegExp): boolean {
  return frames.some((frame) => pattern.test(frame.getFileName() ?? ''))
}

function startOf(chain: Watched): Watched {
  let start = chain
  while (start.parent !== undefined) start = start.parent
  return start
}

function isInLibrarysRace(frames: readonly NodeJS.CallSite[]): boolean {
  if (hasFile(frames, RACE_FILE)) return true
  return frames.some((frame) => RACE_FUNCTION.test(frame.getFunctionName() ?? '')) && !hasFile(frames, ALL_FILE)
}

/** The first frame that is no built-in function. */
function callerIn(frames: readonly NodeJS.CallSite[]): NodeJS.CallSite | undefined {
  return frames.find((frame) => Boolean(frame.getFileName()))
}

function isCalledByProgram(frames: readonly NodeJS.CallSite[]): boolean {
  const file = callerIn(frames)?.getFileName()
  return typeof file === 'string' && !file.startsWith('node:') && !isInPackage(file)
}

// Finds races that are not made with the built-in `Promise.race` or `Promise.any`. A retry does not repeat their losers, and the log
// warns of their delayed steps. A race that this misses still gets the right winner, through untraced-branches.ts.
import { isInPackage } from '../../../node/errors/stack-place.ts'
import { callerIn } from '../format/call-site.ts'
import { isPending, type Watched } from './watched-promise.ts'

/** Libraries' names for the function, as in `Bluebird.any`, `async.race` and `pSome`. */
const RACE_FUNCTION = /(^p?|\.)(race|any|some|firstValueFrom)$/i
/** The operators of RxJS show only in the names of their files. */
const RACE_FILE = /[\\/]race\.js$/
const ALL_FILE = /[\\/](forkJoin|combineLatest|zip|toArray)\.js$/
/** Libraries' names for functions that wait for every branch. A combinator with any other name counts as a race. */
const ALL_FUNCTION = /(^p?|\.)(all|settle|props|map|each|filter|parallel|awaitable$)/i

/** Promises that the program or a library settles by hand, and the branches that may settle them. */
interface Constructed {
  promises: Watched[]
  /** The results of calls of `then`. */
  readonly chains: Watched[]
  /** The steps that async functions await. */
  readonly steps: Set<Watched>
}

export class CustomRaces {
  #rivals: Watched[] = []
  /** One entry for each promise of this tick. */
  readonly #constructed: Constructed[] = []
  /** The promise that the program has last constructed in this tick. */
  #current: Constructed | undefined
  /** By function, the promise that a library has last constructed in this tick. */
  readonly #ofLibraries = new Map<string, Constructed>()
  /** Each file's pending promises, for branches that a later callback adds. Its stack does not show their promise. */
  readonly #ofFiles = new Map<string | null | undefined, Constructed>()
  readonly #countUnawaitedCalls: () => number

  /** @param countUnawaitedCalls counts this tick's calls of async functions that nothing awaits */
  constructor(countUnawaitedCalls: () => number) {
    this.#countUnawaitedCalls = countUnawaitedCalls
  }

  get isOpen(): boolean {
    this.endTick()
    this.#rivals = this.#rivals.filter(isPending)
    return this.#rivals.length > 0
  }

  get isConstructing(): boolean {
    return this.#current !== undefined || this.#ofFiles.size > 0
  }

  /** @param frames the stack of the code that constructs the promise */
  recordConstructed(promise: Watched, frames: readonly NodeJS.CallSite[]): void {
    const constructed: Constructed = { promises: [promise], chains: [], steps: new Set() }
    this.#constructed.push(constructed)
    this.#current = isCalledByProgram(frames) ? constructed : undefined
    const caller = callerIn(frames)
    if (caller === undefined || ALL_FUNCTION.test(caller.getFunctionName() ?? '')) return
    if (this.#current === undefined) this.#ofLibraries.set(functionOf(caller), constructed)
    const file = caller.getFileName()
    if (!this.#ofFiles.has(file)) this.#ofFiles.set(file, { promises: [], chains: [], steps: new Set() })
    this.#ofFiles.get(file)!.promises.push(promise)
  }

  /** The steps so far belong to a built-in combinator, as when a hand-made timeout wraps a `Promise.all`. */
  recordCombinator(): void {
    this.#current?.steps.clear()
  }

  /** @param frames the stack of the code that gives a promise a handler @param chain the result of that */
  recordHandler(handled: Watched, frames: readonly NodeJS.CallSite[], chain?: Watched): void {
    if (isInLibrarysRace(frames)) return void this.#rivals.push(handled)
    const names = frames.map((frame) => frame.getFunctionName())
    const constructed = isCalledByProgram(frames) ? this.#current : this.#findInLibrary(frames)
    const ofFile = hasFile(frames, ALL_FILE) ? undefined : this.#ofFiles.get(callerIn(frames)?.getFileName())
    const isInExecutor = handled.role === 'operation' && names.includes('Promise')
    if (chain !== undefined && names[0] === 'then') (constructed ?? ofFile)?.chains.push(chain)
    else if (isInExecutor) (constructed ?? this.#current ?? ofFile)?.steps.add(handled)
    else ofFile?.steps.add(handled)
  }

  endTick(): void {
    this.#current = undefined
    this.#ofLibraries.clear()
    for (const constructed of this.#constructed.splice(0)) this.#collectRivals(constructed, Infinity)
    for (const [file, constructed] of this.#ofFiles) {
      const hasBranches = constructed.chains.length > 1 || constructed.steps.size > 1
      if (hasBranches) this.#collectRivals(constructed, this.#countUnawaitedCalls())
      constructed.chains.length = 0
      constructed.steps.clear()
      while (constructed.promises.length > 0 && !isPending(constructed.promises.at(-1)!)) constructed.promises.pop()
      if (constructed.promises.length === 0) this.#ofFiles.delete(file)
    }
  }

  /** A branch that nothing awaits can only settle a constructed promise. With more branches than promises, some race. */
  #collectRivals(constructed: Constructed, unawaitedCalls: number): void {
    constructed.promises = constructed.promises.filter(isPending)
    const { promises, chains, steps } = constructed
    const ends = chains.filter(({ handlers }) => handlers === 0)
    const branches = Math.max(Math.min(steps.size, unawaitedCalls), new Set(ends.map(startOf)).size)
    if (promises.length > 0 && branches > promises.length) this.#rivals = this.#rivals.concat(ends, [...steps])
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

function isCalledByProgram(frames: readonly NodeJS.CallSite[]): boolean {
  const file = callerIn(frames)?.getFileName()
  return typeof file === 'string' && !file.startsWith('node:') && !isInPackage(file)
}

// Finds races that are not made with the built-in `Promise.race` or `Promise.any`. Their steps need the order of their ends too.
// Other joins keep the order of the calls, which release 0.6.0 can replay, and which survives a change into a loop.
import { isInPackage } from '../../node/errors/stack-place.ts'
import { isPending, type Watched } from './watched-promise.ts'

/** Libraries' names for the function, as in `Bluebird.any`, `async.race` and `pSome`. */
const RACE_FUNCTION = /(^p?|\.)(race|any|some|firstValueFrom)$/i
/** The operators of RxJS show only in the names of their files. */
const RACE_FILE = /[\\/]race\.js$/
const ALL_FILE = /[\\/](forkJoin|combineLatest|zip|toArray)\.js$/

/** A promise that the program settles by hand, and what it has done right after constructing that. */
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

  get isOpen(): boolean {
    this.endTurn()
    this.#rivals = this.#rivals.filter(isPending)
    return this.#rivals.length > 0
  }

  get isConstructing(): boolean {
    return this.#current !== undefined
  }

  /** @param frames the stack of the code that constructs the promise */
  noteConstructed(promise: Watched, frames: readonly NodeJS.CallSite[]): void {
    this.#current = isCalledByProgram(frames) ? { promise, chains: [], steps: new Set() } : undefined
    if (this.#current !== undefined) this.#constructed.push(this.#current)
  }

  /** The steps so far belong to a built-in join, as when a hand-made timeout wraps a `Promise.all`. */
  noteJoin(): void {
    this.#current?.steps.clear()
  }

  /** @param frames the stack of the code that gives a promise a handler @param chain the result of that */
  noteHandler(handled: Watched, frames: readonly NodeJS.CallSite[], chain?: Watched): void {
    if (isInLibrarysRace(frames)) return void this.#rivals.push(handled)
    const names = frames.map((frame) => frame.getFunctionName())
    if (chain !== undefined && names[0] === 'then' && isCalledByProgram(frames)) this.#current?.chains.push(chain)
    else if (handled.role === 'operation' && names.includes('Promise')) this.#current?.steps.add(handled)
  }

  /** A constructed promise may be a race if several branches end in it, and so in chains that nothing awaits. */
  endTurn(): void {
    this.#current = undefined
    for (const { promise, chains, steps } of this.#constructed.splice(0)) {
      const ends = chains.filter(({ handlers }) => handlers === 0)
      const branches = Math.max(steps.size, new Set(ends.map(startOf)).size)
      if (branches > 1 && isPending(promise)) this.#rivals = this.#rivals.concat(ends, [...steps])
    }
  }
}

function startOf(chain: Watched): Watched {
  let start = chain
  while (start.parent !== undefined) start = start.parent
  return start
}

function isInLibrarysRace(frames: readonly NodeJS.CallSite[]): boolean {
  const hasFile = (pattern: RegExp): boolean => frames.some((frame) => pattern.test(frame.getFileName() ?? ''))
  if (hasFile(RACE_FILE)) return true
  return frames.some((frame) => RACE_FUNCTION.test(frame.getFunctionName() ?? '')) && !hasFile(ALL_FILE)
}

/** Whether the first frame that is no built-in function is the program's own. */
function isCalledByProgram(frames: readonly NodeJS.CallSite[]): boolean {
  const file = frames.map((frame) => frame.getFileName()).find(Boolean)
  return typeof file === 'string' && !file.startsWith('node:') && !isInPackage(file)
}

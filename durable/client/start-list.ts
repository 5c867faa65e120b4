import { describeError, InvalidArgument, LimitExceeded } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { MAX_BATCH_STARTS } from '../kind/protocol.ts'
import { checkRootKey } from '../kind/run-names.ts'
import { pack, pathOf, toBytes } from '../store/format.ts'

/** The starts of one `startMany`. With more it throws, and starts nothing. @limit Workflows */
const MAX_LISTED_STARTS = 1_000_000
/** The encoded arguments of one `startMany`. With more it throws, and starts nothing. @limit Workflows */
const MAX_LISTED_BYTES = 1024 * 1024 * 1024
/** A batch ends with the start that takes its arguments beyond this. */
const BATCH_BYTES = 4 * 1024 * 1024

export interface ListedStart {
  /** Its position in the caller's list. */
  readonly index: number
  readonly key: string
  readonly path: string
  readonly encodedArgs: Uint8Array
  /** Set once the start is stored. */
  result: boolean | undefined
}

/** A copy of the list that `startMany` was given. It has one start for each key, because two could overtake each other. */
export class StartList {
  readonly #workflow: string
  readonly #replaces: boolean
  readonly #keys: string[] = []
  /** By key, in the order of the list. */
  readonly #starts = new Map<string, ListedStart>()
  #bytes = 0

  /**
   * @param replaces whether the last start of a key counts, instead of the first
   * @throws InvalidArgument, or LimitExceeded
   */
  constructor(workflow: string, given: unknown, replaces: boolean) {
    this.#workflow = workflow
    this.#replaces = replaces
    if (typeof given !== 'object' || given === null || !(Symbol.iterator in given))
      throw new InvalidArgument(`startMany takes a list such as [[key, ...args], …], got ${showGiven(given)}`)
    for (const entry of given as Iterable<unknown>) this.#add(this.#read(entry))
  }

  /** Yields the starts in parts that each fit one request or statement. */
  *batches(): Generator<ListedStart[], void> {
    let batch: ListedStart[] = []
    let bytes = 0
    for (const start of this.#starts.values()) {
      batch.push(start)
      bytes += start.encodedArgs.length
      if (batch.length < MAX_BATCH_STARTS && bytes < BATCH_BYTES) continue
      yield batch
      batch = []
      bytes = 0
    }
    if (batch.length > 0) yield batch
  }

  /** The result for each entry of the caller's list, as far as it is known. */
  results(): (boolean | undefined)[] {
    return this.#keys.map((key, position) => {
      const { index, result } = this.#starts.get(key)!
      return index === position || result === undefined ? result : this.#replaces
    })
  }

  /** The error for an entry that is refused before any start is sent. */
  refusal(index: number, cause: unknown): InvalidArgument {
    const message = `no run of '${this.#workflow}' was started, because the start at index ${index} is invalid: ${describeError(cause)}`
    return Object.assign(new InvalidArgument(message, { cause }), { index })
  }

  #read(entry: unknown): ListedStart {
    const index = this.#keys.length
    try {
      if (!Array.isArray(entry)) throw new InvalidArgument(`a start is a list [key, ...args], got ${showGiven(entry)}`)
      const [key, ...args] = entry as [string, ...unknown[]]
      const path = pathOf(this.#workflow, key)
      checkRootKey(key)
      return { index, key, path, encodedArgs: toBytes(pack(args, 'args')), result: undefined }
    } catch (error) {
      throw this.refusal(index, error)
    }
  }

  #add(start: ListedStart): void {
    this.#keys.push(start.key)
    this.#bytes += start.encodedArgs.length
    if (this.#keys.length > MAX_LISTED_STARTS)
      throw new LimitExceeded('MAX_LISTED_STARTS', `startMany got over ${MAX_LISTED_STARTS} starts: split the list`)
    if (this.#bytes > MAX_LISTED_BYTES)
      throw new LimitExceeded('MAX_LISTED_BYTES', `startMany got over ${MAX_LISTED_BYTES} bytes: split the list`)
    if (this.#replaces) this.#starts.delete(start.key)
    this.#starts.getOrInsert(start.key, start)
  }
}

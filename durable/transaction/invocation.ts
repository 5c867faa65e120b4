import { createHash, randomBytes } from 'node:crypto'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { withoutSources } from '../../node/errors/error-source.ts'
import { GreenroomError, LimitExceeded } from '../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { showCycle } from '../../patterns/cycles/probes.ts'
import { now } from '../../node/scopes/clock.ts'
import { isPortal } from '../../rpc/access/loans.ts'
import { type CallingStep, MAX_NESTED_CALLS, type Refusal } from '../kind/protocol.ts'
import { pack } from '../store/format.ts'

/** How long a refused call waits for the call in its place, which may only come later in this attempt. @limit Internal */
const REORDERED_CALL_MS = 2_000

const NO_REFUSALS: readonly Refusal[] = []

const prefix = randomBytes(12).toString('base64url')
let serial = 0

/** An id for a call or a timer. The ids of one process ascend, so the store appends them to its index. */
export function newId(): string {
  return prefix + (serial++).toString(36).padStart(7, '0')
}

/** What the nested calls of a function need to know of its own call. */
export interface InvokedCall {
  readonly path: string
  readonly name: string
  /** The same each time that the function runs for this call. */
  readonly callId: string
  /** Until when the function may run again for this call, in milliseconds since 1970. */
  readonly rerunsUntil: number
  /** The paths that the outer calls of a nested call have locked. */
  readonly chain: readonly string[]
  /** Set if the function is a workflow's step. */
  readonly step?: StepRequests
  /** Set if a nested call must not commit again with other arguments: in a step or timer, and in what those call. */
  readonly isGuarded?: boolean
}

/** A nested call's place among its function's calls of the same function and key. */
export interface Place {
  readonly step: CallingStep | undefined
  readonly mark?: string
}

/** What a step adds to its requests to entities. */
export interface StepRequests {
  readonly run: { readonly workflow: string; readonly key: string }
  /** Counts a call that has an idempotency id, and returns what its replica must know of the step. */
  countCall(path: string, name: string, id: string, hasPlace: boolean): CallingStep
  /** Makes a request, and repeats it while the store is down if `mayRepeat`. Either way the outage uses no attempt. */
  retryThroughOutage<T>(request: () => Promise<T>, mayRepeat: boolean): Promise<T>
}

/** One run of an entity's function, and the scope that it runs in. */
export class Invocation extends CancelScope {
  readonly of: InvokedCall
  readonly since = now()
  /** Resolves when the state that the function sees is durable. */
  readonly isDurable: Promise<void> | undefined
  /** The paths of its nested calls that are running. */
  readonly waits: string[] = []
  hasEnded = false
  /** The function id of each nested call that has only returned the result of an earlier run. */
  readonly skipped: string[] = []
  /** Ends the function from outside, because a nested call was refused. */
  onChangedCall: ((message: string) => void) | undefined
  /** The places of a guarded function's calls, by their ids. */
  #places: Map<string, PromiseWithResolvers<Place>> | undefined
  /** The refused calls that wait for another place. */
  #refusals: readonly Refusal[] = NO_REFUSALS
  /** How often the function has made each nested call, by the call's hash. */
  #nestedCallCounts: Map<string, number> | undefined

  constructor(parent: CancelScope, of: InvokedCall, isDurable: Promise<void> | undefined) {
    super(parent)
    this.of = of
    this.isDurable = isDurable
  }

  /** The function that the calling code is part of, if any. */
  static current(): Invocation | undefined {
    const invocation = currentScope()
      .lineage()
      .find((scope) => scope instanceof Invocation)
    return invocation?.hasEnded === false ? invocation : undefined
  }

  /** The chain of a nested call. @throws GreenroomError `CALL_CYCLE`, or LimitExceeded */
  chainTo(path: string): string[] {
    const chain = [...this.of.chain, this.of.path]
    if (chain.includes(path)) throw callCycle([...chain, path])
    if (chain.length > MAX_NESTED_CALLS)
      throw new LimitExceeded('MAX_NESTED_CALLS', `calls of entities are nested ${chain.length} deep: use self.send`)
    return chain
  }

  /** The idempotency id of a nested call. A second run of the function derives the same id, and so finds the receipt. */
  idOf(path: string, name: string, args: readonly unknown[]): string {
    const { of } = this
    const values = args.map((arg) => (isPortal(arg) ? null : arg))
    const text = withoutSources(() => pack([of.path, of.name, of.callId, path, name, values], 'args'))
    const hash = createHash('sha256').update(text, 'latin1').digest('base64url').slice(0, 27)
    this.#nestedCallCounts ??= new Map()
    const count = (this.#nestedCallCounts.get(hash) ?? 0) + 1
    this.#nestedCallCounts.set(hash, count)
    return `${hash}-${count}`
  }

  /** Counts a nested call that has an id. @param hasPlace false if its arguments may change */
  takePlace(path: string, name: string, id: string, hasPlace: boolean): Place {
    const step = this.of.step?.countCall(path, name, id, hasPlace)
    if (this.of.isGuarded !== true) return { step }
    const place = { step, mark: hasPlace ? this.idOf(path, '$place', [name]) : '' }
    this.#placeOf(id).resolve(place)
    return place
  }

  /**
   * Returns another place for a refused call. Concurrent calls come in any order: if this attempt repeats the call that has
   * the place, the two swap. Otherwise an argument has changed. This then never settles, so that no `catch` runs.
   */
  async swapPlace(refusal: Refusal): Promise<Place> {
    const { earlier } = refusal
    // A timeout during the wait would count as a failure of the attempt.
    const ms = Math.min(REORDERED_CALL_MS, (this.deadline - now()) / 2)
    this.#refusals = [...this.#refusals, refusal]
    const place = earlier && (await waitAtMost(ms, this.#placeOf(earlier).promise, { scopes: [this] }))
    if (!place) this.raiseRefusal()
    this.#refusals = this.#refusals.filter((other) => other !== refusal)
    return place || (await new Promise(() => {}))
  }

  /** Ends the function if a refused call has found no other place. Call it too when the function fails meanwhile. */
  raiseRefusal(): void {
    if (this.#refusals.length > 0) this.onChangedCall?.(this.#refusals[0]!.message)
  }

  #placeOf(id: string): PromiseWithResolvers<Place> {
    this.#places ??= new Map()
    return this.#places.getOrInsertComputed(id, () => Promise.withResolvers())
  }
}

/** @param paths `undefined` stands for any number of paths that are not known */
export function callCycle(paths: readonly (string | undefined)[]): GreenroomError {
  return new GreenroomError(
    'CALL_CYCLE',
    `calls wait for each other: ${showCycle(paths)}. Make one of them with self.send`,
  )
}

// The code's side of one `flow.nursery`: the starts of its children, and what it returns or throws.
import { Cancelled, DeadlineExceeded, describeError, InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { isAnyCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { type Kind, KIND } from '../kind/kind.ts'
import { baseNameOf, checkName, startId, treePrefix } from '../kind/run-names.ts'
import { pathOf } from '../store/format.ts'
import { type ChildEntry, encodeValue, type OperationEntry } from './journal.ts'
import type { StartOperation } from './operation-types.ts'
import type { Outcome } from './run.ts'

/** The failures of one nursery that its `AggregateError` holds. Its message counts all. @limit Internal */
const MAX_NURSERY_ERRORS = 100
const NAMED_FAILURES = 5

interface Place {
  readonly workflow: string
  readonly key: string
  readonly id: string
  readonly scopes: readonly string[]
}

type Start = (operation: StartOperation) => Promise<Partial<OperationEntry> & { readonly isAdded?: true }>

export class NurseryBlock {
  readonly #place: Place
  readonly #start: Start
  /** In the order of the starts. A child has an outcome here only if `changes` has added it. */
  readonly #children = new Map<string, Outcome | undefined>()
  /** The first error of the body or of a start. */
  #failure: { readonly error: unknown } | undefined
  #isClosed = false

  constructor(place: Place, start: Start) {
    this.#place = place
    this.#start = start
  }

  async start(name: string, workflow: unknown, ...args: unknown[]): Promise<void> {
    try {
      const ending = await this.#start(this.#describe(name, workflow, args))
      if ('error' in ending) throw ending.error
      if (ending.isAdded === true) this.#children.set(name, { value: ending.value })
    } catch (error) {
      // The code need not await a start, and the nursery must not pass for complete without that child.
      this.#failure ??= { error }
      throw error
    }
  }

  /** Takes the body's outcome. Returns whether the children must be cancelled. */
  close(body: Outcome): boolean {
    this.#isClosed = true
    if ('error' in body) this.#failure = body
    return this.#failure !== undefined
  }

  /** Returns the results, or throws, as `openNursery` does. */
  conclude(
    { cause, cancel }: Partial<OperationEntry>,
    ended: readonly ChildEntry[],
    { timeoutMs, first }: { readonly timeoutMs: number; readonly first: boolean },
  ): Record<string, unknown> {
    const failure = this.#joinFailures(cause, ended)
    if (cause === 'timeout' && cancel === undefined)
      throw new DeadlineExceeded(
        timeoutMs,
        `waiting for the nursery '${this.#name}'`,
        failure && { cause: failure.error },
      )
    if (failure !== undefined) throw failure.error
    if (cancel !== undefined) throw new Cancelled(cancel.by, cancel.why)
    // The body has thrown a cancel that was not this nursery's.
    if (cause === 'body' && this.#failure !== undefined) throw this.#failure.error
    const results = ended.filter((entry) => 'value' in entry)
    if (first) return Object.fromEntries(results.slice(0, 1).map(({ child, value }) => [child, value]))
    for (const { child, value } of results) if (this.#children.has(child)) this.#children.set(child, { value })
    const known = this.#children.entries().filter(([, outcome]) => outcome !== undefined)
    return Object.fromEntries(known.map(([child, outcome]) => [child, (outcome as { value: unknown }).value]))
  }

  get #name(): string {
    return baseNameOf(this.#place.id)
  }

  #describe(name: string, workflow: unknown, args: readonly unknown[]): StartOperation {
    const { id: nursery, scopes } = this.#place
    checkName(name, "a child's name")
    const kind = (workflow as { [KIND]?: Kind } | undefined)?.[KIND]
    if (kind?.workflow === undefined || 'key' in (workflow as object))
      throw new InvalidArgument(`nursery.start takes a name and the result of workflow(), got ${showGiven(workflow)}`)
    if (this.#isClosed) throw new InvalidArgument(`the nursery '${this.#name}' has ended: start '${name}' in its block`)
    if (this.#children.has(name))
      throw new InvalidArgument(`the nursery '${this.#name}' has two children named '${name}': give each its own name`)
    const id = startId(nursery, name)
    checkChildKey(kind.name, treePrefix(this.#place.workflow, this.#place.key) + id)
    // The code may change its arguments before they are committed.
    const encoded = encodeValue(args, `the arguments of the child '${name}'`)
    this.#children.set(name, undefined)
    const copies = decode(encoded) as unknown[]
    return { type: 'start', id, scopes, nursery, workflow: kind.name, args: copies, bytes: encoded.length }
  }

  /** The failures of the body and the children as one error, with the one that came first in front. */
  #joinFailures(cause: OperationEntry['cause'], ended: readonly ChildEntry[]): { readonly error: unknown } | undefined {
    const own = this.#failure === undefined || isAnyCancellationError(this.#failure.error) ? [] : [this.#failure]
    const ofBlock = own.map(({ error }) => ({ child: 'the block', error }))
    const ofChildren = ended.filter((entry) => 'error' in entry)
    const failures = cause === 'body' ? [...ofBlock, ...ofChildren] : [...ofChildren, ...ofBlock]
    if (failures.length <= 1) return failures[0] && { error: failures[0].error }
    const lines = failures.slice(0, NAMED_FAILURES).map(({ child, error }) => `\n  ${child}: ${describeError(error)}`)
    const errors = failures.slice(0, MAX_NURSERY_ERRORS).map(({ error }) => error)
    return {
      error: new AggregateError(errors, `${failures.length} failures in the nursery '${this.#name}':${lines.join('')}`),
    }
  }
}

function checkChildKey(workflow: string, key: string): void {
  try {
    pathOf(workflow, key)
  } catch (cause) {
    throw new InvalidArgument(
      `a child's key holds the names of all its ancestors, and this one would have over 1,024 bytes: use shorter names, or nest less`,
      { cause },
    )
  }
}

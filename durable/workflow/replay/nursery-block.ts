// The code's side of one `flow.nursery`: the starts of its children, and what it returns or throws.
import { Cancelled, DeadlineExceeded, describeError, InvalidArgument } from '../../../node/errors/errors.ts'
import { showGiven } from '../../../node/input/read-options.ts'
import { isAnyCancellationError } from '../../../node/scopes/cancellation-errors.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import { type Kind, KIND } from '../../kind/kind.ts'
import { baseNameOf, cancelId, checkName, nextId, startId, treePrefix } from '../../kind/run-names.ts'
import { pathOf } from '../../store/format.ts'
import type { Surroundings } from './branches.ts'
import { never, valueOf } from './effects.ts'
import type { NurserySettings } from '../format/flow-arguments.ts'
import { type ChildEntry, encodeValue, type OperationResult, type OperationEntry } from '../format/journal.ts'
import type { StartOperation } from '../format/operation-types.ts'
import type { Outcome } from '../format/run.ts'
import type { Sequencer } from './sequencer.ts'
import { checkWhole, toSend } from '../format/to-send.ts'

/** The failures of one nursery that its `AggregateError` holds. Its message counts all. @limit Internal */
const MAX_NURSERY_ERRORS = 100
const NAMED_FAILURES = 5

interface NurseryRef {
  readonly workflow: string
  readonly key: string
  readonly id: string
  readonly scopes: readonly string[]
}

interface BlockHost {
  readonly sequencer: Sequencer
  /** What is around the calling code. */
  readonly around: () => Surroundings
  /** The children that the journal knows to have ended, in order. */
  readonly ended: () => readonly ChildEntry[]
  /** The name under which the run stores a child. It differs if the child was renamed. */
  readonly storedName: (child: string) => string
  /** Whether the journal has an operation that the code has yet to pass. */
  readonly hasEnded: (id: string) => boolean
  /** How often a retry has undone each start. */
  readonly undone: ReadonlyMap<string, number>
}

export class NurseryBlock {
  readonly #ref: NurseryRef
  readonly #settings: NurserySettings
  readonly #host: BlockHost
  /** In the order of the starts. A child has an outcome here only if `changes` has added it. */
  readonly #children = new Map<string, Outcome | undefined>()
  /** The new names of renamed children, by their stored names. */
  readonly #newNames = new Map<string, string>()
  /** The first error of the body or of a start. */
  #failure: { readonly error: unknown } | undefined
  #isClosed = false
  /** How many children have got their value from `changes.added`. */
  #added = 0
  #nextCalls = 0
  #returnedByNext = 0

  constructor(ref: NurseryRef, settings: NurserySettings, host: BlockHost) {
    this.#ref = ref
    this.#settings = settings
    this.#host = host
  }

  async start(name: string, workflow: unknown, ...args: unknown[]): Promise<void> {
    try {
      const { sequencer, around } = this.#host
      const start = sequencer.encode(() => this.#prepareStart(name, workflow, args))
      const result = await (start === undefined ? never() : sequencer.runInOrder(start, around()))
      if ('error' in result) throw result.error
      if (result.isAdded !== true) return
      this.#children.set(name, { value: result.value })
      this.#added += 1
    } catch (error) {
      // The code need not await a start, and the nursery must not pass for complete without that child.
      this.#failure ??= { error }
      throw error
    }
  }

  async next(): Promise<({ name: string } & Outcome) | undefined> {
    if (this.#isClosed || this.#returnedByNext + this.#added >= this.#children.size) return undefined
    const { sequencer, ended } = this.#host
    const { id: nursery } = this.#ref
    const around = this.#host.around()
    const id = nextId(nursery, ++this.#nextCalls)
    valueOf(
      await sequencer.runExclusive(
        { type: 'next', id, scopes: around.scopes, nursery, ended: this.#returnedByNext + 1 },
        around,
      ),
    )
    const entry = ended()[this.#returnedByNext++]
    // A cancel has kept the remaining children from starting.
    if (entry === undefined) return undefined
    const outcome = this.#outcomeOf(entry)
    return { name: this.#withNewName(entry).child, ...(this.#settings.settle ? outcome : { value: valueOf(outcome) }) }
  }

  cancel(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    const { id: nursery } = this.#ref
    // The cancel cannot fail, and later operations wait for it.
    void this.#host.sequencer.runInOrder(
      { type: 'cancel', id: cancelId(nursery), scopes: [], nursery },
      this.#host.around(),
    )
  }

  /** Takes the body's outcome. Returns whether the children must be cancelled. */
  close(body: Outcome): boolean {
    this.#isClosed = true
    if ('error' in body) this.#failure = body
    return this.#failure !== undefined
  }

  /** Returns the results, or throws, as `openNursery` does. */
  conclude({ cause, cancel }: OperationResult, stored: readonly ChildEntry[]): Record<string, unknown> {
    const ended = stored.map((entry) => this.#withNewName(entry))
    const { timeoutMs, settle } = this.#settings
    const failure = this.#joinFailures(cause, settle ? [] : ended)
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
    return Object.fromEntries(settle ? this.#outcomes(ended) : this.#results(ended))
  }

  /** In the order of the starts. */
  #outcomes(ended: readonly ChildEntry[]): [string, Outcome][] {
    const entries = new Map(ended.map((entry) => [entry.child, entry]))
    return Array.from(this.#children, ([child, added]) => [child, added ?? this.#outcomeOf(entries.get(child))])
  }

  #results(ended: readonly ChildEntry[]): [string, unknown][] {
    if (this.#settings.first)
      return ended
        .filter((entry) => 'value' in entry)
        .slice(0, 1)
        .map(({ child, value }) => [child, value])
    return this.#outcomes(ended).flatMap(([child, outcome]) => ('value' in outcome ? [[child, outcome.value]] : []))
  }

  #outcomeOf(entry: Partial<ChildEntry> = {}): Outcome {
    if ('value' in entry) return { value: entry.value }
    return {
      error: 'error' in entry ? entry.error : new Cancelled(`the nursery '${this.#name}'`, 'it needs no more results'),
    }
  }

  #withNewName(entry: ChildEntry): ChildEntry {
    const child = this.#newNames.get(entry.child)
    return child === undefined ? entry : { ...entry, child }
  }

  get #name(): string {
    return baseNameOf(this.#ref.id)
  }

  #prepareStart(name: string, workflow: unknown, args: readonly unknown[]): StartOperation {
    const { id: nursery, scopes } = this.#ref
    checkName(name, "a child's name")
    const kind = (workflow as { [KIND]?: Kind } | undefined)?.[KIND]
    if (kind?.workflow === undefined || 'key' in (workflow as object))
      throw new InvalidArgument(`a child takes a name and the result of workflow(), got ${showGiven(workflow)}`)
    if (this.#isClosed)
      throw new InvalidArgument(
        `the nursery '${this.#name}' has ended: start '${name}' in its block, before any cancel()`,
      )
    if (this.#children.has(name))
      throw new InvalidArgument(`the nursery '${this.#name}' has two children named '${name}': give each its own name`)
    const stored = this.#host.storedName(name)
    if (stored !== name) this.#newNames.set(stored, name)
    const id = startId(nursery, stored)
    checkChildKey(kind.name, treePrefix(this.#ref.workflow, this.#ref.key) + id)
    const what = `the arguments of the child '${name}'`
    // Earlier releases have started children with any arguments.
    if (!this.#host.hasEnded(id)) checkWhole(args, what)
    // The code may change its arguments before they are committed.
    const encoded = encodeValue(toSend(args, 'run'), what, 'flatten')
    this.#children.set(name, undefined)
    const copies = decode(encoded) as unknown[]
    const undone = this.#host.undone.get(id)
    return { type: 'start', id, scopes, nursery, workflow: kind.name, args: copies, bytes: encoded.length, undone }
  }

  /** Combines the failures of the body and the children into one error. The earliest failure comes first. */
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

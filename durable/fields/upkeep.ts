// During a deploy, replicas may compute different fields, and must not undo each other's repairs. So the declaration has
// an owner: the replica that has started last, or any other once that one is gone. Only the owner repairs rows and builds
// indexes. That is for progress alone. Answers are right whoever owns it, because each row names its version.
import { isDeepStrictEqual } from 'node:util'
import { areaLog } from '../../node/actor/log.ts'
import { BackgroundTask } from '../../node/async/background-task.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError } from '../../node/errors/errors.ts'
import { withoutHiddenValues } from '../../node/errors/hidden-values.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Kind } from '../kind/kind.ts'
import { ownReplicaId } from '../routing/replica-id.ts'
import { hasStore } from '../routing/store-group.ts'
import { storeTask } from '../store/retry-log.ts'
import type { FieldLayout, StoredFields } from '../store/store-queries.ts'
import type { Store } from '../store/store.ts'
import { chooseVersion } from './choose-version.ts'
import { type Declaration, layoutOf, readDeclaration, writeDeclaration } from './declaration.ts'
import { NULL_TEXT } from './field-text.ts'
import { type FieldValues, KindFields } from './kind-fields.ts'
import { FIELDS_POLL_MS, Repair, REST_FACTOR } from './repair.ts'
import { computeFields } from './stale-rows.ts'

/** A starting replica waits this long for a kind's view and indexes. They are then finished in the background. */
const LAYOUT_AT_START_MS = 1_000
/** The longest pause before a view or index that has failed at once is tried again. */
const LAYOUT_RETRY_MS = 30_000

/** One replica's work for the fields of one kind. */
export class FieldUpkeep {
  readonly fields: KindFields
  /** The version that this replica writes. Until it is known, its writes leave stale rows. */
  version: number | undefined
  readonly #runtime: ActorRuntime
  readonly #store: Store
  readonly #repair: Repair
  readonly #polls: BackgroundTask
  readonly #repairs: BackgroundTask
  readonly #layouts: BackgroundTask
  /** By field, the first letters of the types that this replica has computed. */
  readonly #seen = new Map<string, string>()
  /** As it was last read or written. */
  #declared: Declaration | undefined
  #mustClaim = true
  /** Polls in a row that have not found the owner among the replicas. */
  #ownerAbsences = 0
  #layoutMs = 0

  /** @throws InvalidArgument if the kind's `fields` or `indexes` are invalid */
  constructor(runtime: ActorRuntime, kind: Kind, store: Store) {
    const { scope } = runtime
    this.fields = new KindFields(kind)
    this.#runtime = runtime
    this.#store = store
    this.#repair = new Repair(store, this.fields, (values) => this.#noteTypes(values))
    this.#polls = storeTask(scope, `declaring the fields of '${kind.name}'`, FIELDS_POLL_MS, () => this.#poll())
    this.#repairs = storeTask(scope, `repairing the fields of '${kind.name}'`, FIELDS_POLL_MS, async () =>
      this.#isOwner() ? await this.#repair.step(this.version!) : undefined,
    )
    this.#layouts = new BackgroundTask({
      scope,
      work: () => this.#applyLayout(),
      retryMs: (failures) => Math.max(Math.min(1_000 * 2 ** failures, LAYOUT_RETRY_MS), REST_FACTOR * this.#layoutMs),
      report: (error) => areaLog('store').warn(this.#describeLayoutFailure(describeError(error))),
    })
  }

  /** Why the version is not known yet. */
  get problem(): string | undefined {
    return this.#polls.problem
  }

  get layout(): FieldLayout | undefined {
    return this.#declared && layoutOf(this.fields.kind.name, this.#declared)
  }

  /** Declares the fields, and keeps them until the actor is cancelled. A failure is tried again, and is not thrown. */
  async open(): Promise<void> {
    if (!canQuery(this.#store)) return
    await this.#polls.run()
    await waitAtMost(LAYOUT_AT_START_MS, this.#layouts.run(), { scopes: [this.#runtime.scope] })
  }

  /** Another replica may have taken this one for gone while its `setup` ran. */
  noteJoined(): void {
    this.#mustClaim = true
    if (canQuery(this.#store)) this.#polls.wake()
  }

  /** The fields to commit with a state. @throws what `fields` throws, InvalidArgument or LimitExceeded */
  fieldsOf(path: string, state: unknown): StoredFields | undefined {
    if (this.fields.kind.runRows?.lacksArguments(state) === true) return undefined
    const values = this.fields.valuesOf(path, state)
    if (this.version === undefined) return undefined
    this.#noteTypes(values)
    return { version: this.version, values }
  }

  /** A query has met stale rows. */
  noteStale(): void {
    this.#repairs.wake()
  }

  /** Says why too many rows are stale for this replica. @throws StoreFailed */
  async describeWait(): Promise<string> {
    const { version } = this.#declared ?? { version: this.version! }
    const progress = await this.#repair.progress(version)
    if (version === this.version) return `${progress}, and the others are being repaired: try again later`
    return `${progress}, and those are of other code than that of ${this.#runtime.self.name}: try again when the deploy has ended`
  }

  warnings(): string[] {
    if (!this.#isOwner()) return []
    const { problem } = this.#layouts
    return [this.#repair.warning ?? [], problem === undefined ? [] : this.#describeLayoutFailure(problem)].flat()
  }

  async #poll(): Promise<number> {
    const { name } = this.fields.kind
    // If another replica writes the row first, the next round reads that.
    for (;;) {
      const { rev, declaration: stored } = await readDeclaration(this.#store, name)
      this.version ??= await this.#chooseVersion(stored)
      const next = this.#takesOver(stored) ? this.#ownDeclaration(stored) : this.#withSeenTypes(stored!)
      if (isDeepStrictEqual(next, stored) || (await writeDeclaration(this.#store, name, rev, next))) {
        this.#follow(next)
        return FIELDS_POLL_MS
      }
      await this.#runtime.scope.checkpoint()
    }
  }

  async #chooseVersion(stored: Declaration | undefined): Promise<number> {
    const sample = await this.#store.list(`${this.fields.kind.name}/`)
    // So the view has the right types from the start.
    for (const row of sample) {
      const computed = await computeFields(this.#store, this.fields, row)
      if (computed.type === 'computed') this.#noteTypes(computed.values)
    }
    return await chooseVersion(this.#store, this.fields, stored, sample)
  }

  #takesOver(stored: Declaration | undefined): boolean {
    if (stored === undefined || this.#mustClaim) return true
    const { discovery, drain } = this.#runtime
    const replicas = discovery.directory.members(this.fields.kind.group).filter(hasStore)
    const isPresent =
      stored.owner === this.#name() || replicas.some(({ peerId, inc }) => stored.owner === `${peerId} ${inc}`)
    this.#ownerAbsences = isPresent || drain.hasBegun ? 0 : this.#ownerAbsences + 1
    // Gossip of a new owner takes a moment. A replica with the owner's fields goes first, because it needs no repair.
    return this.#ownerAbsences > (stored.version === this.version ? 1 : 3)
  }

  #ownDeclaration(stored: Declaration | undefined): Declaration {
    const { names, ofInitial, code, kind } = this.fields
    const fields = names.map((name) => {
      const { seen = '', guess = ofInitial[name]![0]! } = stored?.fields.find((field) => field.name === name) ?? {}
      return stored?.version === this.version ? { name, seen, guess } : { name, seen: '', guess: seen || guess }
    })
    return this.#withSeenTypes({ version: this.version!, code, owner: this.#name(), fields, indexes: kind.indexes })
  }

  #withSeenTypes(declaration: Declaration): Declaration {
    if (declaration.version !== this.version) return declaration
    const fields = declaration.fields.map((field) => {
      const letters = new Set(field.seen + (this.#seen.get(field.name) ?? ''))
      return { ...field, seen: [...letters].toSorted().join('') }
    })
    return { ...declaration, fields }
  }

  #follow(declaration: Declaration): void {
    const isNew = !isDeepStrictEqual(declaration, this.#declared)
    this.#declared = declaration
    this.#mustClaim = false
    if (!isNew || !this.#isOwner()) return
    void this.#layouts.run()
    this.#repairs.wake()
  }

  #noteTypes(values: FieldValues): void {
    for (const name of this.fields.names) {
      const letter = values[name]![0]!
      const seen = this.#seen.get(name) ?? ''
      if (letter === NULL_TEXT || seen.includes(letter)) continue
      this.#seen.set(name, seen + letter)
      this.#polls.wake()
    }
  }

  async #applyLayout(): Promise<void> {
    if (!this.#isOwner()) return
    const began = performance.now()
    try {
      await this.#store.indexFields?.(this.layout!)
    } finally {
      this.#layoutMs = performance.now() - began
    }
  }

  #describeLayoutFailure(why: string): string {
    return `the indexes or the SQL view of '${this.fields.kind.name}' are not up to date, so queries may be slow: ${withoutHiddenValues(why)}`
  }

  #isOwner(): boolean {
    return this.#declared?.owner === this.#name()
  }

  #name(): string {
    const { peerId, inc } = ownReplicaId(this.#runtime)
    return `${peerId} ${inc}`
  }
}

/** A store of the user's own may lack these methods. */
export function canQuery(store: Store): boolean {
  return store.queryByFields !== undefined && store.countByFields !== undefined && store.setFields !== undefined
}

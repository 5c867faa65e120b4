// During a deploy, replicas may compute different fields, and must not undo each other's repairs. So the declaration has
// an owner: the replica that has started last, or any other once that one is gone. Only the owner repairs rows and builds
// indexes. That is for progress alone. Answers are right whoever owns it, because each row names its version.
import { hash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { areaLog } from '../../node/actor/log.ts'
import type { BackgroundTask } from '../../node/async/background-task.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { startRealTimer } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Kind } from '../kind/kind.ts'
import { ownReplicaId } from '../routing/replica-id.ts'
import { hasStore } from '../routing/store-group.ts'
import { STORE_PAGE } from '../store/format.ts'
import { storeTask } from '../store/retry-log.ts'
import type { FieldLayout, StoredFields } from '../store/store-queries.ts'
import type { Store, StoredRow } from '../store/store.ts'
import { textAfter } from '../store/text-order.ts'
import { type Declaration, layoutOf, readDeclaration, writeDeclaration } from './declaration.ts'
import { FieldTypes } from './field-types.ts'
import { KindFields } from './kind-fields.ts'
import { LayoutTask } from './layout-task.ts'
import { findOutdated, markOutdated } from './outdated-rows.ts'
import { FIELDS_POLL_MS, Repair } from './repair.ts'
import { computeFields, wholeKind } from './stale-rows.ts'

/** A starting replica waits this long for a kind's view, indexes and comparison of rows. They are then finished in the background. */
const LAYOUT_AT_START_MS = 1_000
/** A search for the odd values of a mixed field is followed by a pause this many times as long. */
const REVIEW_REST_FACTOR = 200

/** One replica's work for the fields of one kind. */
export class FieldUpkeep {
  readonly fields: KindFields
  /** The version that this replica writes. Until it is known, its writes leave stale rows. */
  version: number | undefined
  readonly #runtime: ActorRuntime
  readonly #store: Store
  readonly #repair: Repair
  readonly #types: FieldTypes
  readonly #declaring: BackgroundTask
  readonly #repairs: BackgroundTask
  readonly #reviews: BackgroundTask
  readonly #comparisons: BackgroundTask
  readonly #layouts: LayoutTask
  /** The declaration as this replica last read or wrote it. */
  #declared: Declaration | undefined
  /** The revision of the declaration's row at the last read. */
  #declaredRev = 0
  #mustClaim = true
  /** Polls in a row that have not found the owner among the replicas. */
  #ownerAbsences = 0
  /** By `performance.now()`. */
  #nextReviewAt = 0
  /** The kind's replicas when this one last compared all rows. */
  #comparedAmong = ''

  /** @throws InvalidArgument if the kind's `fields` or `indexes` are invalid */
  constructor(runtime: ActorRuntime, kind: Kind, store: Store) {
    const { scope } = runtime
    this.fields = new KindFields(kind)
    this.#runtime = runtime
    this.#store = store
    this.#types = new FieldTypes(this.fields, () => this.#declaring.wake())
    this.#repair = new Repair(store, this.fields, (values) => this.#types.record(values))
    this.#declaring = storeTask(scope, `declaring the fields of '${kind.name}'`, FIELDS_POLL_MS, () => this.#declare())
    this.#repairs = storeTask(scope, `repairing the fields of '${kind.name}'`, FIELDS_POLL_MS, async () =>
      this.isOwner ? await this.#repair.step(this.version!) : undefined,
    )
    this.#reviews = storeTask(scope, `reviewing the types of '${kind.name}'`, FIELDS_POLL_MS, () => this.#reviewTypes())
    this.#comparisons = storeTask(scope, `comparing the fields of '${kind.name}'`, FIELDS_POLL_MS, () =>
      this.#compare(),
    )
    this.#layouts = new LayoutTask({
      scope,
      store,
      kind: kind.name,
      layout: () => (this.isOwner ? this.layout : undefined),
    })
  }

  get isOwner(): boolean {
    return this.#declared?.owner === this.#name()
  }

  /** Why the version is not known yet. */
  get problem(): string | undefined {
    return this.#declaring.problem
  }

  get layout(): FieldLayout | undefined {
    return this.#declared && layoutOf(this.fields.kind.name, this.#declared)
  }

  /** Declares the fields, and keeps them until the actor is cancelled. A failure is tried again, and is not thrown. */
  async open(): Promise<void> {
    if (!canQuery(this.#store)) return
    await this.#declaring.run()
    // The default timer leaves out the time in which a slow `fields` blocks the event loop.
    const comparison = waitAtMost(LAYOUT_AT_START_MS, this.#comparisons.run(), { timer: startRealTimer })
    const work = Promise.all([this.#layouts.run(), comparison])
    await waitAtMost(LAYOUT_AT_START_MS, work, { scopes: [this.#runtime.scope] })
  }

  /** Claims the declaration again. While `setup` ran, another replica may have taken this one for gone. */
  onJoined(): void {
    this.#mustClaim = true
    if (canQuery(this.#store)) this.#declaring.wake()
  }

  /** The fields to commit with a state. @throws what `fields` throws, InvalidArgument or LimitExceeded */
  fieldsOf(path: string, state: unknown): StoredFields | undefined {
    if (this.fields.kind.runRows?.lacksArguments(state) === true) return undefined
    const values = this.fields.valuesOf(path, state)
    if (this.version === undefined) return undefined
    this.#types.record(values)
    return { version: this.version, values }
  }

  /** Checks whether the owner and the other replicas are still there. Call it at each poll. */
  followOwner(): void {
    this.#ownerAbsences = this.#isOwnerPresent() || this.#runtime.drain.hasBegun ? 0 : this.#ownerAbsences + 1
    if (this.#ownerAbsences > 0) this.#declaring.wake()
    this.#comparisons.wake()
  }

  /** A poll has found that some row may have changed. @param declaredRev the declaration's revision now */
  onStoreChange(declaredRev: number): void {
    if (declaredRev !== this.#declaredRev) this.#declaring.wake()
    if (this.#types.needsReview) this.#reviews.wake()
  }

  /** A poll has found that rows may be stale. */
  lookForStale(): void {
    this.#repairs.wake()
  }

  /** A query has met stale rows. */
  onStaleRows(): void {
    this.#repair.endRest()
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
    return this.isOwner ? [this.#repair.warning, this.#layouts.warning].filter((one) => one !== undefined) : []
  }

  async #declare(): Promise<void> {
    const { name } = this.fields.kind
    // If another replica writes the row first, the next round reads that.
    for (;;) {
      const { rev, declaration: stored } = await readDeclaration(this.#store, name)
      this.version ??= await this.#chooseVersion(stored)
      if (stored?.version !== this.version) this.#types.keep()
      const next = this.#takesOver(stored) ? this.#ownDeclaration(stored) : this.#withSeenTypes(stored!)
      if (isDeepStrictEqual(next, stored) || (await writeDeclaration(this.#store, name, rev, next))) {
        this.#declaredRev = rev
        return this.#follow(next)
      }
      await this.#runtime.scope.checkpoint()
    }
  }

  async #chooseVersion(stored: Declaration | undefined): Promise<number> {
    const sample = await this.#store.list(`${this.fields.kind.name}/`)
    // Recording the sample's types gives the SQL view the right columns from the start.
    for (const row of sample) {
      const computed = await computeFields(this.#store, this.fields, row)
      if (computed.type === 'computed') this.#types.record(computed.values)
    }
    return await chooseVersion(this.#store, this.fields, stored, sample)
  }

  #takesOver(stored: Declaration | undefined): boolean {
    if (stored === undefined || this.#mustClaim) return true
    if (stored.owner !== this.#declared?.owner) return false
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
    return declaration.version === this.version ? this.#types.applyTo(declaration) : declaration
  }

  #follow(declaration: Declaration): void {
    const isNew = !isDeepStrictEqual(declaration, this.#declared)
    if (declaration.owner !== this.#declared?.owner) this.#ownerAbsences = 0
    if (declaration.version === this.version) this.#types.follow(declaration)
    this.#declared = declaration
    this.#mustClaim = false
    if (!isNew || !this.isOwner) return
    void this.#layouts.run()
    this.onStaleRows()
    this.#reviews.wake()
  }

  /** Gives a mixed field its type back once the odd values are gone. */
  async #reviewTypes(): Promise<number | undefined> {
    if (!this.isOwner || !this.#types.needsReview) return undefined
    const began = performance.now()
    if (began < this.#nextReviewAt) return this.#nextReviewAt - began
    await this.#types.review(this.#store, this.version!)
    const ended = performance.now()
    this.#nextReviewAt = ended + Math.max(2 * FIELDS_POLL_MS, REVIEW_REST_FACTOR * (ended - began))
    return undefined
  }

  /** A new owner compares all rows. It does so again when a replica has gone, which may have written with other helpers. */
  async #compare(): Promise<void> {
    const { name, workflow } = this.fields.kind
    if (workflow !== undefined && workflow.fields === undefined) return
    // A replica that drains has left its groups, but still writes.
    const actors = this.isOwner ? [...this.#runtime.discovery.state.registry.actors()] : []
    const replicas = actors.flatMap(({ modules, peerId, inc }) => (modules.includes(name) ? [peerId, inc] : [])).join()
    if (this.isOwner && replicas !== this.#comparedAmong)
      await markOutdated(this.#store, this.fields, this.version!, () => this.isOwner)
    this.#comparedAmong = replicas
  }

  #isOwnerPresent(): boolean {
    if (this.isOwner) return true
    const replicas = this.#runtime.discovery.directory.members(this.fields.kind.group).filter(hasStore)
    return replicas.some(({ peerId, inc }) => this.#declared?.owner === `${peerId} ${inc}`)
  }

  #name(): string {
    const { peerId, inc } = ownReplicaId(this.#runtime)
    return `${peerId} ${inc}`
  }
}

/** Whether a store has the methods for queries. A custom store may lack them. */
export function canQuery(store: Store): boolean {
  return store.queryByFields !== undefined && store.countByFields !== undefined && store.setFields !== undefined
}

/**
 * The version under which this replica writes fields. Replicas with the same code choose the same one.
 *
 * A version follows from the text of `fields`. A helper that it calls can change while that text stays, so a starting
 * replica also compares some stored fields with its own. A difference there makes all rows stale at once.
 *
 * @param sample the kind's first rows
 * @throws StoreFailed
 */
async function chooseVersion(
  store: Store,
  fields: KindFields,
  declared: Declaration | undefined,
  sample: readonly StoredRow[],
): Promise<number> {
  const { kind, code } = fields
  const version = declared?.code === code ? declared.version : versionOf(code)
  if (declared === undefined || sample.length === 0) return version

  const range = { to: textAfter(sample.at(-1)!.path) }
  const { rows } = await store.queryByFields!({
    ...wholeKind(kind.name, version),
    ...range,
    order: [],
    limit: STORE_PAGE,
  })
  if ((await findOutdated(store, fields, rows)).length === 0) return version
  areaLog('store').warn(
    `'fields' of '${kind.name}' has the same text as before, but gives other values, so all fields are computed again. Unless a helper of it has changed, check that it depends only on the state, and not on the time`,
  )
  return versionOf(`${code} after ${version}`)
}

function versionOf(text: string): number {
  return 1 + (hash('sha256', text, 'buffer').readUInt32BE() % (2 ** 31 - 1))
}

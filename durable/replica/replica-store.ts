import { areaLog } from '../../node/actor/log.ts'
import type { BackgroundTask } from '../../node/async/background-task.ts'
import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import { untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { isPrivateMesh } from '../../nursery/runtime/runtime-options.ts'
import type { EntityStats } from '../../telemetry/entity-stats.ts'
import { hasStore, storeGroup } from '../routing/store-group.ts'
import { schemaOf, type StoreSchema } from '../store/migrations.ts'
import { openActorStore } from '../store/open-store.ts'
import { storeTask } from '../store/retry-log.ts'
import { refuseForeignFallback, reviewStore } from '../store/review-store.ts'
import { StoreClock } from '../store/store-clock.ts'
import { type Store, StoreFailed } from '../store/store.ts'
import { CopyCheck, type CopyMismatch } from './copy-check.ts'
import { Purger } from './purger.ts'
import { StoreHealth } from './store-health.ts'

/**
 * How often a replica checks that it shares its store with the next replica. It also checks when the next replica
 * changes.
 * @limit Internal
 */
const COPY_CHECK_MS = 10_000
/** How often a replica looks for pending migrations, and for other meshes in its store. @limit Internal */
const STORE_REVIEW_MS = 60_000

/** A replica's store, with its health checks and purges. The replica is in the store's group while the store works. */
export class ReplicaStore {
  readonly store: Store
  readonly schema: StoreSchema | undefined
  readonly purger: Purger
  readonly clock: StoreClock
  /** Set while another replica has a copy of this store. */
  copyMismatch: CopyMismatch | undefined
  standby: EntityStats['standby']
  readonly #runtime: ActorRuntime
  readonly #health: StoreHealth
  readonly #copies: CopyCheck
  readonly #copyChecks: BackgroundTask
  readonly #reviews: BackgroundTask
  #reviewWarnings: readonly string[] = []
  #joined: { readonly group: string; readonly leave: () => void } | undefined
  /** The replica that the copy check asks first. */
  #nextPeer = ''

  /**
   * @param from module URLs from which a driver is also resolved
   * @throws StoreFailed, GreenroomError `STORE_MISMATCH`, or InvalidArgument if the actor has no store
   */
  static async open(runtime: ActorRuntime, from: readonly string[]): Promise<ReplicaStore> {
    const opened = new ReplicaStore(runtime, await openActorStore(runtime, from))
    try {
      await untilCancelled(runtime.scope, opened.#checkAtStart())
      return opened
    } catch (error) {
      await opened.store[Symbol.asyncDispose]()
      throw error
    }
  }

  private constructor(runtime: ActorRuntime, store: Store) {
    this.#runtime = runtime
    this.schema = schemaOf(store)
    this.#health = new StoreHealth(store, runtime.self.id)
    this.store = this.#health.store
    this.purger = new Purger(this.store, runtime.self.id)
    this.clock = new StoreClock(this.store)
    this.#copies = new CopyCheck(runtime, this.store)
    const { scope } = runtime
    this.#copyChecks = storeTask(scope, 'looking for a copy of the store', COPY_CHECK_MS, () =>
      this.#checkCopiesAgain(),
    )
    this.#reviews = storeTask(scope, 'reviewing the store', STORE_REVIEW_MS, () => this.#reviewAgain())
  }

  /** Why the store cannot be used now. */
  get problem(): string | undefined {
    return this.#health.problem ?? this.clock.problem
  }

  /** A replica that has found a copy takes a group of its own. To all other replicas, that is a mismatch. */
  get group(): string {
    return storeGroup(this.store.id, this.copyMismatch === undefined ? undefined : this.#runtime.self.id)
  }

  warnings(): string[] {
    return [...this.#reviewWarnings, ...this.#health.warnings()]
  }

  /** Joins the store's group, and looks after the store until the actor is cancelled. */
  start(): void {
    const { scope, discovery } = this.#runtime
    this.#updateGroup()
    this.#runtime.atEnd(discovery.onEvent(() => this.#onMembershipChange()))
    this.#health.start(scope, () => this.#updateGroup())
    this.clock.start(scope, () => this.#updateGroup())
    this.purger.start(scope)
    this.#copyChecks.wake()
    if (this.schema !== undefined) this.#reviews.runAfter(STORE_REVIEW_MS)
  }

  async #checkAtStart(): Promise<void> {
    try {
      if (this.schema !== undefined) await refuseForeignFallback(this.schema, this.#meshName())
      await this.clock.compare()
      await this.purger.read()
      await this.#checkCopies()
      if (this.copyMismatch !== undefined) throw new GreenroomError('STORE_MISMATCH', this.copyMismatch.message)
      await this.#review()
    } catch (error) {
      if (!(error instanceof StoreFailed && error.isTransient)) throw error
      // An outage would not stop a running replica, so it does not stop the start. The checks are repeated later.
      areaLog('store').warn(`the store could not be checked yet, because ${error.message}`)
    }
  }

  async #checkCopiesAgain(): Promise<number> {
    const { scope, drain } = this.#runtime
    try {
      if (this.problem === undefined && !drain.hasBegun) await this.#checkCopies()
      return COPY_CHECK_MS
    } finally {
      if (!scope.cancelled) this.#updateGroup()
    }
  }

  async #checkCopies(): Promise<void> {
    const verdict = await this.#copies.check()
    if (verdict !== 'unknown') this.copyMismatch = verdict === 'shared' ? undefined : verdict
  }

  #onMembershipChange(): void {
    const next = this.#copies.nextPeer()
    const nextPeer = next === undefined ? '' : `${next.peerId} ${next.inc}`
    if (nextPeer !== this.#nextPeer || this.#hasCopyLeft()) void this.#copyChecks.run()
    this.#nextPeer = nextPeer
  }

  #hasCopyLeft(): boolean {
    if (this.copyMismatch === undefined) return false
    const record = this.#runtime.discovery.state.registry.get(this.copyMismatch.peerId)
    return record === undefined || !hasStore(record)
  }

  async #reviewAgain(): Promise<number> {
    if (this.problem === undefined) await this.#review()
    return STORE_REVIEW_MS
  }

  async #review(): Promise<void> {
    if (this.schema === undefined) return
    const logged = this.#reviewWarnings
    const ofStore = await reviewStore(this.schema, this.#meshName())
    // A hosted database may hide the views of its sessions.
    const ofVacuum = await this.schema.vacuumWarning?.().catch(() => undefined)
    this.#reviewWarnings = ofStore.concat(ofVacuum ?? [])
    for (const warning of this.#reviewWarnings) if (!logged.includes(warning)) areaLog('store').warn(warning)
    // A hosted database may hide the view of its standbys. `doctor` then says nothing about standbys.
    this.standby = await this.schema.standby?.().catch(() => undefined)
  }

  #updateGroup(): void {
    const group = this.problem === undefined ? this.group : undefined
    if (group === this.#joined?.group) return
    this.#joined?.leave()
    this.#joined = undefined
    if (group === undefined) return
    try {
      this.#joined = { group, leave: this.#runtime.discovery.metadata.join(group) }
    } catch (error) {
      // The program has taken the last free group meanwhile. The next copy check tries again.
      areaLog('store').warn(`this replica gets calls only if no other can serve them: ${describeError(error)}`)
    }
  }

  #meshName(): string | undefined {
    const { mesh } = this.#runtime.options
    return isPrivateMesh(mesh) ? undefined : mesh
  }
}

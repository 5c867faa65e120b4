import { setImmediate as nextTurn } from 'node:timers/promises'
import { MAX_GROUPS } from '../../discovery/records/metadata.ts'
import { groupOfKind } from '../../discovery/records/overflow.ts'
import { areaLog } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError, GreenroomError, InvalidArgument, LimitExceeded, showActor } from '../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { currentUser } from '../../rpc/callee/current-user.ts'
import { setServedKey } from '../../rpc/callee/task.ts'
import type { EntityStats } from '../../telemetry/entity-stats.ts'
import { ChangeNotices } from '../feed/change-notices.ts'
import type { Presence } from '../feed/presence.ts'
import { Watches } from '../feed/watches.ts'
import type * as Queries from '../fields/answer-query.ts'
import type { FieldUpkeep } from '../fields/upkeep.ts'
import { type Kind, kinds } from '../kind/kind.ts'
import {
  checkEnvelope,
  type FeedChange,
  type FeedNews,
  IDEMPOTENT_MS,
  isAnswer,
  MAX_ENTITY_ID_BYTES,
  PRESENCE,
  type QueryRequest,
  READ,
  type Refusal,
  type Reply,
  WATCH,
} from '../kind/protocol.ts'
import { isOnTrial } from '../kind/trial-variable.ts'
import { Liveness } from '../routing/liveness.ts'
import type { ReplicaDirectory } from '../routing/replica-directory.ts'
import { hasStore, storeGroupOf, storeIdOf } from '../routing/store-group.ts'
import { escapeText, pathOf, splitPath, storedText } from '../store/format.ts'
import { isHeldRevision } from '../store/holds.ts'
import type { StoreSchema } from '../store/migrations.ts'
import type { Store, StoredRow, StoreWrite } from '../store/store.ts'
import { readNews } from '../timers/notices.ts'
import type { Scheduler } from '../timers/scheduler.ts'
import { Timers } from '../timers/timers.ts'
import { STALE, storeRefusal } from '../transaction/batches.ts'
import { rowOf } from '../transaction/cache.ts'
import { callOf, type Receipt, withCheckedArguments } from '../transaction/call.ts'
import { Calls } from '../transaction/calls.ts'
import { ABANDON_AT_STOP_MS } from '../transaction/function-run.ts'
import { KindCounts } from '../transaction/kind-counts.ts'
import { refuseNewer, shownStateOf } from '../transaction/transaction.ts'
import { readAsUser, refuseClosed } from '../transaction/user-access.ts'
import type { Runs } from '../workflow/runs.ts'
import { findCycle } from './cycles.ts'
import { FailingTimers, failureStats } from './failing-timers.ts'
import { refuseChangedHostStore, refuseEmptyStore } from './former-stores.ts'
import { heldKeys } from './held-keys.ts'
import { listPage, listPageFor } from './list-page.ts'
import { hasMark } from './marks.ts'
import { ReplicaStore } from './replica-store.ts'

/** A receipt may expire at most this far ahead: the longest timeout, an id's time, and a day for wrong clocks. */
const MAX_EXPIRY_MS = 3 * IDEMPOTENT_MS
/** A stopping replica's wait for its last commit, and for the records of its last attempts. */
const LAST_COMMIT_MS = ABANDON_AT_STOP_MS + 300
/** A stopping replica's wait for the deletion of its heartbeat. */
const LAST_HEARTBEAT_MS = 200
/** The refusals that count as failed calls, because a repeat would be refused too. */
const FAILURES: ReadonlySet<Refusal['code']> = new Set(['STORE_FAILED', 'CLOSED', 'NOT_ALLOWED'])

interface ServedKind {
  readonly stateVersion: number
  readonly counts: KindCounts
  /** The peer ids and stores of the kind's replicas, as one text that shows any change. */
  replicas: string
  /** Set while a replica of the kind has another store. */
  mismatch: Refusal | undefined
}

/** An actor's part in serving entities. */
export class Replica {
  readonly #runtime: ActorRuntime
  readonly #directory: ReplicaDirectory
  readonly #liveness: Liveness
  readonly #replicaStore: ReplicaStore
  readonly #store: Store
  readonly #served: ReadonlyMap<string, ServedKind>
  readonly #calls: Calls
  readonly #timers: Timers
  readonly #schedulers: readonly Scheduler[]
  readonly #watches: Watches
  readonly #notices: ChangeNotices
  readonly #failing: FailingTimers
  /** By name, for the kinds that have fields. */
  readonly #upkeeps = new Map<string, FieldUpkeep>()
  #fieldsWarning: string | undefined
  /** Set if this replica serves a workflow. All its work on runs goes through this. */
  #runs: Runs | undefined
  #queries: typeof Queries | undefined
  #presence: Presence | undefined

  /** @throws StoreFailed, GreenroomError `STORE_MISMATCH`, or InvalidArgument if the actor has no store or a schedule or field is invalid */
  static async open(runtime: ActorRuntime, served: readonly Kind[], directory: ReplicaDirectory): Promise<Replica> {
    const urls = served.map(({ meta }) => meta.url)
    const schedulers = await schedulersOf(served)
    const replica = new Replica(runtime, served, directory, schedulers, await ReplicaStore.open(runtime, urls))
    for (const { name } of served) replica.#requireSameStore(name)
    await refuseEmptyStore(runtime, replica.store, [...replica.#served.keys()])
    await refuseChangedHostStore(runtime, replica.store)
    if (served.some(({ hasLimits }) => hasLimits)) await replica.#timers.loadLimits()
    await replica.#openFields(served.filter(({ fields }) => fields !== undefined))
    await replica.#openRuns(served.filter(({ workflow }) => workflow !== undefined))
    return replica
  }

  private constructor(
    runtime: ActorRuntime,
    served: readonly Kind[],
    directory: ReplicaDirectory,
    schedulers: readonly Scheduler[],
    replicaStore: ReplicaStore,
  ) {
    const { store } = replicaStore
    this.#runtime = runtime
    this.#directory = directory
    this.#liveness = new Liveness(runtime, directory, store)
    this.#replicaStore = replicaStore
    this.#store = store
    this.#schedulers = schedulers
    this.#served = new Map(
      served.map(({ name, migrations }) => [
        name,
        { stateVersion: migrations.length, counts: new KindCounts(), replicas: '', mismatch: undefined },
      ]),
    )
    this.#calls = new Calls({
      store,
      committed: (write, sentAt, run) => {
        // A hold changes only the revision.
        if (write.rev !== write.base && !isHeldRevision(write.rev)) this.#onCommit(write, sentAt, run)
        this.#timers.onCommit(write)
      },
      refused: (write, refusal) => this.#runs?.onRefusal(write, refusal),
      checkTarget: (kind) => this.#requireSameStore(kind),
      now: () => replicaStore.clock.now(),
      fieldsOf: (kind, path, state) => {
        const upkeep = this.#upkeeps.get(kind.name)
        // A newer copy of the kind's module may compute other fields, so its rows are left to the repair.
        return upkeep?.fields.kind === kind ? upkeep.fieldsOf(path, state) : undefined
      },
      keepsKey: (path, claim) => this.#liveness.keepsKey(splitPath(path).kind, claim),
      findCycle: async (call) => await findCycle(directory, call),
    })
    this.#failing = new FailingTimers(store, [...this.#served.keys()])
    this.#notices = new ChangeNotices(runtime, directory)
    this.#watches = new Watches(store, this.#calls.loads, this.#notices)
    this.#timers = new Timers({
      runtime,
      directory,
      liveness: this.#liveness,
      store,
      calls: this.#calls,
      clock: replicaStore.clock,
      kinds: () => [...this.#served.keys()].filter((name) => this.#served.get(name)!.mismatch === undefined),
      countsOf: (kind) => this.#served.get(kind)!.counts,
      receiptTime: () => replicaStore.purger.now(),
      catchUp: (work) => this.#runs?.catchUpBefore(work),
    })
    runtime.atEnd(async () => {
      const last = [this.#calls.commits.idle(), this.#timers.idle(), Promise.resolve(this.#runs?.untilIdle())]
      await waitAtMost(LAST_COMMIT_MS, Promise.all(last))
      await waitAtMost(LAST_HEARTBEAT_MS, this.#endHeartbeat())
      await store[Symbol.asyncDispose]()
    })
  }

  get store(): Store {
    return this.#store
  }

  get schema(): StoreSchema | undefined {
    return this.#replicaStore.schema
  }

  /** What a new release's checks of the stored rows and runs have left out. */
  get trialWarnings(): string[] {
    return [this.#fieldsWarning, this.#runs?.trialWarning].filter((warning) => warning !== undefined)
  }

  /** Only for a replica of a workflow. */
  get runs(): Runs {
    return this.#runs!
  }

  /** Lets callers find this replica. @throws GreenroomError `STORE_MISMATCH`, or LimitExceeded */
  join(): void {
    const { discovery, drain, actor, scope } = this.#runtime
    const names = [...this.#served.keys()]
    for (const name of names) this.#requireSameStore(name)
    if (new Set([...actor.groups, this.#replicaStore.group]).size > MAX_GROUPS)
      throw new LimitExceeded(
        'MAX_GROUPS',
        `${actor.name} needs a group for its store, but is in ${MAX_GROUPS} already: leave one`,
      )
    this.#runtime.atEnd(discovery.onEvent(() => this.#onMembershipChange()))
    // The store's group comes first, because a replica without it counts as unfit.
    this.#replicaStore.start()
    discovery.metadata.joinKinds(names)
    drain.participants.add({
      onBegin: async () => {
        this.#watches.end(() => true)
        await this.#timers.drain()
        await this.#runs?.untilIdle()
      },
    })
    this.#liveness.mesh.start()
    this.#timers.start()
    this.#runs?.start()
    for (const upkeep of this.#upkeeps.values()) upkeep.onJoined()
    for (const scheduler of this.#schedulers) scheduler.start({ scope, store: this.#store, timers: this.#timers })
  }

  /** Serves a call that its caller has routed here. */
  async call(kind: Kind, name: string, envelope: readonly unknown[], args: readonly unknown[]): Promise<Reply> {
    checkEnvelope(envelope)
    const call = callOf(kind, name, envelope, args, currentUser())
    const { key, user, rerunsUntil, isRepeat, receipt } = call
    setServedKey(key)
    const { purger } = this.#replicaStore
    const unreadable = rerunsUntil > purger.now() + MAX_EXPIRY_MS ? await this.#checkLateExpiry(rerunsUntil) : undefined
    if (unreadable !== undefined) return unreadable
    const { counts, mismatch } = this.#served.get(kind.name)!
    counts.called(key)
    try {
      let refusal =
        this.#refuse(kind, user) ??
        this.#refuseForClock() ??
        (isRepeat ? undefined : purger.refuseEarly(receipt!.expires))
      // A plain start spares the look-up, because the store refuses its commit while the run has requests.
      const catchingUp = name !== 'start' && refusal === undefined ? this.#runs?.catchUp(kind, key) : undefined
      if (catchingUp !== undefined) refusal = await catchingUp
      const checked = refusal === undefined ? withCheckedArguments(call) : call
      let reply = refusal ?? (await this.#calls.serve(checked instanceof Promise ? await checked : checked))
      if (name === 'start' && reply === STALE) reply = (await this.#runs?.catchUp(kind, key)) ?? STALE
      // An earlier attempt may have committed unnoticed, if the store's answer was lost.
      if (isRepeat) this.#watches.publish(call.path)
      if (isAnswer(reply) && reply[1] === true) this.#runs?.skipStart(call)
      if (isAnswer(reply)) counts.succeeded += 1
      else if (FAILURES.has(reply.code) || reply === mismatch) counts.failed += 1
      else counts.repeated += 1
      return reply
    } catch (error) {
      this.#runs?.skipStart(call)
      counts.failed += 1
      throw error
    }
  }

  /** Returns the committed state. It does not wait for the key's running call. */
  async read(kind: Kind, key: unknown, choicesTag?: string): Promise<Reply> {
    setServedKey(key)
    const user = currentUser()
    const refusal = this.#refuse(kind, user) ?? (await this.#runs?.catchUp(kind, key))
    if (refusal !== undefined) return refusal
    const path = pathOf(kind.name, key)
    const row = await untilCancelled(currentScope(), this.#calls.loads.load({ path }).then(rowOf, storeRefusal))
    if ('code' in row) return row
    const tooNew = refuseNewer(kind, path, row.version)
    if (tooNew !== undefined) return tooNew
    return user === undefined
      ? [shownStateOf(kind, row)]
      : readAsUser({ kind, key: key as string, name: READ, user, choicesTag }, row)
  }

  async *watch(kind: Kind, key: unknown): AsyncGenerator<Reply, void> {
    setServedKey(key)
    const refusal = this.#refuse(kind) ?? (await this.#runs?.catchUp(kind, key))
    if (refusal !== undefined) yield refusal
    else if (!this.#runtime.drain.hasBegun) yield* this.#watches.watch(kind, pathOf(kind.name, key))
  }

  /** @param isForwarded whether another replica asks for a step that runs here, which a drain waits for anyway */
  async *follow(kind: Kind, key: unknown, user: string | undefined, isForwarded: boolean): AsyncGenerator<Reply, void> {
    setServedKey(key)
    const ref = { kind, key: key as string, path: pathOf(kind.name, key) }
    const refusal = this.#refuse(kind, user) ?? (await this.#runs?.catchUp(kind, key))
    if (refusal !== undefined) yield refusal
    else if (isForwarded || !this.#runtime.drain.hasBegun) yield* this.runs.follow(ref, user, isForwarded)
  }

  /** Serves `entityFeed`. */
  async *feed(functionId: string, changes: AsyncIterable<readonly FeedChange[]>): AsyncGenerator<FeedNews, void> {
    const [kindName = '', name] = functionId.split('#')
    const kind = this.#served.has(kindName) ? kinds.get(kindName) : undefined
    if (kind === undefined || (name !== WATCH && name !== PRESENCE))
      throw new InvalidArgument(`${this.#runtime.self.name} has no such feed`)
    const [{ ServedFeed }, { Presence }] = await Promise.all([
      import('../feed/served-feed.ts'),
      import('../feed/presence.ts'),
    ])
    this.#presence ??= new Presence()
    const refuse = (user: string | undefined): Refusal | null | undefined =>
      this.#runtime.drain.hasBegun ? null : this.#refuse(kind, user)
    const counter = this.#runtime.rpc.streamCounter(`${kind.name}#${name}`)
    yield* new ServedFeed({ kind, name, counter, watches: this.#watches, presence: this.#presence, refuse }).serve(
      changes,
    )
  }

  /** Yields one page, which is empty at the end. The caller asks for the next, so a slow reader holds nothing here. */
  async *list(kind: Kind, { prefix = '', after }: QueryRequest, choicesTag?: string): AsyncGenerator<Reply, void> {
    const user = currentUser()
    const start = pathOf(kind.name, prefix)
    let last = after === undefined ? undefined : `${kind.name}/${escapeText(after)}`
    let page: Reply | undefined = this.#refuse(kind, user)
    // The caller continues after the last key that it got, so rows that a user may not list are skipped here.
    while (page === undefined) {
      const listing = this.#store.list(start, last).catch(storeRefusal)
      const rows: StoredRow[] | Refusal = await untilCancelled(currentScope(), listing)
      if (!Array.isArray(rows)) return yield rows
      page = user === undefined || rows.length === 0 ? listPage(kind, rows) : listPageFor(user, kind, rows, choicesTag)
      last = rows.at(-1)?.path
      if (page === undefined) await nextTurn()
    }
    yield page
  }

  /** Returns one page of a query, or its count. */
  async query(kind: Kind, request: QueryRequest, choicesTag?: string): Promise<Reply> {
    const user = currentUser()
    const refusal = this.#refuse(kind, user)
    if (refusal !== undefined) return refusal
    this.#queries ??= await import('../fields/answer-query.ts')
    const { answerQuery, Finder } = this.#queries
    return await answerQuery(new Finder(kind, this.#store, this.#upkeeps.get(kind.name)), request, user, choicesTag)
  }

  /** Why this replica must not write a kind's rows now. */
  refusalOf(kind: Kind): Refusal | undefined {
    return this.#refuseForStore(kind)
  }

  /** A receipt that keeps a late attempt of an operator's change from committing again. */
  receiptFor(id: string): Receipt {
    return { id, expires: this.#replicaStore.purger.now() + IDEMPOTENT_MS }
  }

  /** Forgets a row that was deleted in the store, and tells its watchers and its usual replica. */
  evictDeleted(path: string): void {
    this.#calls.cache.take(path)
    this.#watches.publish(path)
    this.#runs?.onChange(path)
  }

  /** Whether the store has the mark that another replica has written. @throws StoreFailed */
  async hasMark(peer: string, id: string): Promise<boolean> {
    return await untilCancelled(
      currentScope(),
      hasMark(this.#store, peer, storedText(id, 'a mark', MAX_ENTITY_ID_BYTES)),
    )
  }

  /** Serves `entityTimers`. @throws StoreFailed, or InvalidArgument if the news are malformed */
  async receiveTimerNotices(peer: string, news: unknown): Promise<true> {
    await untilCancelled(currentScope(), this.#timers.receive(peer, readNews(news)))
    return true
  }

  /** Serves `entityChanged`. */
  receiveChangeNotices(paths: readonly string[]): true {
    for (const path of paths) {
      this.#calls.cache.take(path)
      this.#watches.refresh(path)
      this.#runs?.onChange(path)
    }
    return true
  }

  /** Serves `entityQueue`. @throws StoreFailed, or InvalidArgument if the news are malformed */
  async takeHints(peer: string, news: unknown): Promise<void> {
    await this.#runs?.takeHints(peer, news)
  }

  waitsOf(path: string): string[] {
    return [...new Set(this.#calls.active.get(path)?.invocation?.waits)]
  }

  async vitals(): Promise<{ entities: EntityStats[] }> {
    const failing = (await this.#failing.read()).filter((timer) => this.#timers.owners.isOwn(timer))
    await this.#runs?.stats.refresh()
    const ofStore = [...this.#replicaStore.warnings(), ...(this.#runs?.warnings() ?? [])]
    const { standby } = this.#replicaStore
    const entities = [...this.#served].map(([kind, { stateVersion, counts, mismatch }]): EntityStats => {
      const isOfKind = (path: string): boolean => path.startsWith(`${kind}/`)
      const timers = failing.filter(({ path }) => isOfKind(path))
      const active = [...this.#calls.active.values()].filter(({ path }) => isOfKind(path))
      const { succeeded, failed, repeated, timersFired, timersFailed, timersRefused } = counts
      const storeProblem = this.#replicaStore.problem ?? mismatch?.message
      const upkeep = this.#upkeeps.get(kind)
      const storeWarnings = [...ofStore, ...(upkeep?.warnings() ?? [])]
      return {
        kind,
        stateVersion,
        ...(upkeep?.layout === undefined ? {} : { fields: upkeep.layout.fields }),
        store: this.#store.location,
        ...(storeProblem === undefined ? {} : { storeProblem }),
        ...(storeWarnings.length === 0 ? {} : { storeWarnings }),
        ...(standby === undefined ? {} : { standby }),
        active: active.length,
        heldKeys: heldKeys(active),
        succeeded,
        failed,
        repeated,
        timersFired,
        timersFailed,
        timersRefused,
        ...this.#timers.stats(kind),
        schedules: this.#schedulers.filter((one) => one.kind === kind).map((scheduler) => scheduler.stats()),
        ...failureStats(timers),
        hotKeys: counts.hotKeys(),
        ...(kinds.get(kind)!.workflow && { runs: this.runs.stats.of(kind) }),
      }
    })
    return { entities }
  }

  async #openFields(withFields: readonly Kind[]): Promise<void> {
    if (withFields.length === 0) return
    const { FieldUpkeep } = await import('../fields/upkeep.ts')
    const { startFieldPolls } = await import('../fields/field-polls.ts')
    for (const kind of withFields) this.#upkeeps.set(kind.name, new FieldUpkeep(this.#runtime, kind, this.#store))
    if (isOnTrial()) {
      const { checkStoredRows } = await import('../fields/trial.ts')
      this.#fieldsWarning = await checkStoredRows(
        this.#store,
        [...this.#upkeeps.values()].map(({ fields }) => fields),
      )
    }
    await Promise.all(this.#upkeeps.values().map(async (upkeep) => await upkeep.open()))
    startFieldPolls(this.#runtime.scope, this.#store, this.#upkeeps)
  }

  async #openRuns(workflows: readonly Kind[]): Promise<void> {
    if (workflows.length === 0) return
    const { Runs } = await import('../workflow/runs.ts')
    this.#runs = new Runs({
      runtime: this.#runtime,
      directory: this.#directory,
      liveness: this.#liveness,
      store: this.#store,
      schema: this.schema,
      calls: this.#calls,
      owners: this.#timers.owners,
      watches: this.#watches,
      notices: this.#notices,
      upkeeps: new Map(workflows.map(({ name }) => [name, this.#upkeeps.get(name)!])),
      clock: this.#replicaStore.clock,
    })
    await this.#runs.open()
  }

  async #endHeartbeat(): Promise<void> {
    try {
      await this.#liveness.heartbeat.close()
    } catch (error) {
      // Other replicas find it silent, and delete it.
      areaLog('store').debug(`this replica's heartbeat stays in the store: ${describeError(error)}`)
    }
  }

  #onCommit(write: StoreWrite, sentAt: number, run: unknown): void {
    const isMinor = this.#runs?.onCommit(write, sentAt, run) === 'running'
    if (isMinor) this.#watches.publishSoon(write.path)
    else this.#watches.publish(write.path)
  }

  #onMembershipChange(): void {
    const { discovery, self } = this.#runtime
    for (const [kind, served] of this.#served) {
      const records = discovery.directory.members(groupOfKind(kind))
      const replicas = records.map((record) => `${record.peerId} ${record.inc} ${storeGroupOf(record)}`).join()
      if (replicas === served.replicas) continue
      served.replicas = replicas
      const message = this.#describeMismatch(kind)
      if (message !== undefined && served.mismatch === undefined) areaLog('store').error(message)
      served.mismatch = message === undefined ? undefined : { code: 'STORE_MISMATCH', message }
      // A key may have moved to another replica and back. Its cached row would only cost a refusal and a second run.
      this.#calls.cache.clear()
      this.#watches.end((path) => {
        const watched = splitPath(path)
        if (watched.kind !== kind) return false
        return message !== undefined || this.#directory.replicasOf(kind).choose(watched.key)?.record.peerId !== self.id
      })
      this.#watches.onReplicasChanged()
      this.#timers.wake()
    }
  }

  #refuse(kind: Kind, user?: string): Refusal | undefined {
    return (user === undefined ? undefined : refuseClosed(kind)) ?? this.#refuseForStore(kind)
  }

  /**
   * Refuses requests if the replicas' stores differ, or if this replica's store fails while another replica's works.
   * A caller may not have heard of that yet.
   */
  #refuseForStore(kind: Kind): Refusal | undefined {
    const { mismatch } = this.#served.get(kind.name)!
    const { problem } = this.#replicaStore
    if (mismatch !== undefined || problem === undefined) return mismatch
    const hasFitReplica = this.#runtime.discovery.directory.members(kind.group).some(hasStore)
    return hasFitReplica ? { code: 'UNAVAILABLE', message: problem } : undefined
  }

  /**
   * Refuses calls until the clock is compared with the store's, because their timers could get a wrong time. The
   * comparison takes one request, and callers repeat their calls.
   */
  #refuseForClock(): Refusal | undefined {
    const { clock } = this.#replicaStore
    if (!clock.isInDoubt) return undefined
    clock.wake()
    return { code: 'UNAVAILABLE', message: `the clock of the store ${this.#store.location} has not been read yet` }
  }

  /**
   * Checks an expiry that is days ahead. It is valid if a replica with a wrong clock has just purged receipts that far.
   * Returns a refusal if the store cannot be read.
   *
   * @throws InvalidArgument
   */
  async #checkLateExpiry(expires: number): Promise<Refusal | undefined> {
    const { purger } = this.#replicaStore
    const refusal = await untilCancelled(
      currentScope(),
      purger.read().then(() => undefined, storeRefusal),
    )
    if (refusal !== undefined || expires <= purger.now() + MAX_EXPIRY_MS) return refusal
    throw new InvalidArgument(`the caller's clock is days ahead of that of ${this.#runtime.self.name}: correct one`)
  }

  #requireSameStore(kind: string): void {
    const message = this.#describeMismatch(kind)
    if (message !== undefined) throw new GreenroomError('STORE_MISMATCH', message)
  }

  #describeMismatch(kind: string): string | undefined {
    const { discovery, self } = this.#runtime
    const { group, copyMismatch } = this.#replicaStore
    if (copyMismatch !== undefined) return copyMismatch.message
    const other = discovery.directory
      .members(groupOfKind(kind))
      .find((record) => record.peerId !== self.id && hasStore(record) && storeGroupOf(record) !== group)
    if (other === undefined) return undefined
    const them = showActor({ name: other.name, id: other.peerId })
    const cause =
      storeIdOf(other) === this.#store.id
        ? `${them} has found that some replicas use a copy of ${this.#store.location}, and its log names one`
        : `${them} serves the entities '${kind}' from another store than ${showActor(self)}, which has ${this.#store.location}`
    return (
      `${cause}: ` +
      "give all replicas the same 'store' or GREENROOM_STORE, which across machines must be PostgreSQL. 'greenroom entities export' and 'import' move the data"
    )
  }
}

/** Only a replica with schedules loads the cron library. */
async function schedulersOf(served: readonly Kind[]): Promise<Scheduler[]> {
  if (served.every(({ schedules }) => schedules.length === 0)) return []
  const { Scheduler } = await import('../timers/scheduler.ts')
  return served.flatMap(({ name, schedules }) => schedules.map((schedule) => new Scheduler(name, schedule)))
}

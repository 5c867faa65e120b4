import { grantsOfActor } from '../../features/grants/lazy-grants.ts'
import { areaLog } from '../../node/actor/log.ts'
import { pollUntil } from '../../node/async/poll-until.ts'
import { GreenroomError, ProtocolError } from '../../node/errors/errors.ts'
import * as v from '../../node/input/shapes.ts'
import { openTestMeshes } from '../../node/scopes/per-actor.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { MAP_PREFIX } from './entries.ts'
import { Follower, KEEPER_WAIT_MS, type Source } from './follower.ts'
import { covers, MapCopy } from './map-copy.ts'
import { addLiveStats } from './stats.ts'
import { rowId, type Table } from './table.ts'
import { WITNESS } from './witness.ts'

/** How long a write waits for all keepers. After that, two are enough. @limit Internal */
const ALL_KEEPERS_MS = 1_000
/** How long an actor's start, or a new mirror's snapshot, waits for the copies of the other keepers. @limit Internal */
const START_SYNC_MS = 5_000

const GREETING = v.object({ witnesses: v.list(WITNESS), keepers: v.list(v.string) })

/** A shared map in an actor that lists it in `modules`. It follows all other keepers. */
export class Keeper {
  readonly copy = new MapCopy()
  readonly shown: Table = this.copy.shown
  readonly #runtime: ActorRuntime
  readonly #name: string
  readonly #follower: Follower
  /** The keepers that were allowed to publish when they went down. Their grants are forgotten then. */
  readonly #trusted = new Set<string>()
  #writing = 0
  #isStopping = false

  constructor(runtime: ActorRuntime, name: string) {
    this.#runtime = runtime
    this.#name = name
    runtime.discovery.metadata.join(MAP_PREFIX + name, { outlastsDrain: true })
    this.#follower = new Follower(runtime, {
      name,
      role: 'keeper',
      apply: (batch, { feed }) => this.copy.merge(batch, feed!.seen),
      forget: ({ record, isDistrusted }) => this.#trusted[isDistrusted === false ? 'add' : 'delete'](record.peerId),
    })
    addLiveStats(runtime, () => ({ type: 'map', name, ...this.copy.shown.figures }))
    const outbox = { label: `confirming writes to ${this.#follower.what}`, flush: async () => await this.#finish() }
    runtime.drain.participants.add({ outbox })
    runtime.atEnd(() => this.#warnIfLast())
  }

  /** Whether mirrors must write through another keeper. */
  get isStopping(): boolean {
    return this.#isStopping
  }

  async synced(): Promise<void> {
    await this.#follower.untilWitnessed()
  }

  /** Takes a mirror's witnesses if it and their source may publish, and waits until it can have its snapshot. */
  async admit(mirror: string, greeting: unknown): Promise<void> {
    const { witnesses, keepers } = v.read(GREETING, greeting, (why) => new ProtocolError(`invalid greeting: ${why}`))
    const mayWrite = (id: string): boolean => !grantsOfActor(this.#runtime).check(id, `publish ${this.#name}`)
    this.copy.hear(witnesses.filter(({ from }) => mayWrite(mirror) && (this.#trusted.has(from) || mayWrite(from))))
    await this.#follower.untilSynced()
    // After a partition, a new mirror may see other keepers before this one does.
    if (keepers.length > 0) await this.untilCopied(keepers)
  }

  /** A rollout stops the old keepers once this one has started, so it takes their copies first. */
  async untilCopied(ids: readonly string[] = []): Promise<void> {
    const hasAnswered = ({ feed, failure }: Source): boolean => feed !== undefined || failure !== undefined
    const isUp = (id: string): boolean => this.#runtime.discovery.state.registry.get(id) !== undefined
    await this.#follower.until(START_SYNC_MS, () => ids.every(isUp) && this.#follower.sources.every(hasAnswered))
  }

  /** Sets or deletes a key, and returns the write's id once it survives a crash. */
  async write(key: string, value: Uint8Array | undefined): Promise<[writer: string, counter: number]> {
    this.#writing += 1
    try {
      // A write replaces only what this keeper has seen.
      await this.synced()
      const written = this.copy.write(this.#follower.what, key, value)
      await this.#untilSafe(rowId(...written))
      return written
    } finally {
      this.#writing -= 1
    }
  }

  async #untilSafe(id: string): Promise<void> {
    const follower = this.#follower
    const hasIt = ({ feed }: Source): boolean => feed !== undefined && covers(feed.seen, id)
    // Without an arbiter, a lone keeper may be the small side of a partition.
    const isSafe = (): boolean =>
      follower.sources.length > 0 ? follower.sources.some(hasIt) : this.#runtime.discovery.state.arbiter !== null
    if (await follower.until(ALL_KEEPERS_MS, () => isSafe() && follower.sources.every(hasIt))) return
    if (await follower.until(KEEPER_WAIT_MS - ALL_KEEPERS_MS, isSafe)) return
    const names = follower.sources.map(({ record }) => record.name).join(', ')
    const why = names === '' ? 'it sees no other keeper and no arbiter' : `no answer from ${names}`
    throw new GreenroomError(
      'NOT_DELIVERED',
      `only ${this.#runtime.self.name} has the write to ${follower.what}: ${why}. It may still spread. Run 'greenroom doctor'`,
    )
  }

  async #finish(): Promise<void> {
    this.#isStopping = true
    await pollUntil(() => this.#writing === 0)
  }

  #warnIfLast(): void {
    const { entries } = this.copy.shown.figures
    const isTestOver = this.#runtime.options.sharesProcess === true && openTestMeshes.size === 0
    if (entries === 0 || this.#follower.sources.length > 0 || isTestOver) return
    areaLog('live').warn(
      `${this.#follower.what} ends with its last keeper, and its entries (${entries}) are lost: to keep them, list it in the modules of another actor too`,
    )
  }
}

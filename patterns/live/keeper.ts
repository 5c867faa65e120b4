import { areaLog } from '../../node/actor/log.ts'
import { pollUntil } from '../../node/async/poll-until.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { openTestMeshes } from '../../node/scopes/per-actor.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { MAP_PREFIX } from './entries.ts'
import { Follower, KEEPER_WAIT_MS, type Source } from './follower.ts'
import { covers, MapCopy } from './map-copy.ts'
import { addLiveStats } from './stats.ts'
import { rowId, type Table } from './table.ts'

/** How long a write waits for all keepers. After that, two are enough. @limit Internal */
const ALL_KEEPERS_MS = 1_000
/** How long an actor's start waits for the copies of the other keepers. @limit Internal */
const START_SYNC_MS = 5_000

/** A shared map in an actor that lists it in `modules`. It follows all other keepers. */
export class Keeper {
  readonly copy = new MapCopy()
  readonly shown: Table = this.copy.shown
  readonly #runtime: ActorRuntime
  readonly #follower: Follower
  #writing = 0
  #isStopping = false

  constructor(runtime: ActorRuntime, name: string) {
    this.#runtime = runtime
    runtime.discovery.metadata.join(MAP_PREFIX + name, { outlastsDrain: true })
    this.#follower = new Follower(runtime, {
      name,
      role: 'keeper',
      apply: (batch, { feed }) => this.copy.merge(batch, feed!.seen),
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

  async synced(): Promise<Follower> {
    await this.#follower.untilSynced()
    return this.#follower
  }

  /** A rollout stops the old keepers once this one has started, so it takes their copies first. */
  async untilCopied(): Promise<void> {
    const hasAnswered = ({ feed, failure }: Source): boolean => feed !== undefined || failure !== undefined
    await this.#follower.until(START_SYNC_MS, () => this.#follower.sources.every(hasAnswered))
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

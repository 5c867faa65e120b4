import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { choose } from '../../patterns/service/balancer.ts'
import type { Member } from '../../patterns/service/member.ts'
import type { ReplicaDirectory } from '../routing/replica-directory.ts'
import { splitPath } from '../store/format.ts'
import type { TimerClaim } from '../store/timer-status.ts'
import { TimerOutbox } from './notices.ts'
import type { FoundTimer } from './work.ts'

/** The owner of this key polls for all replicas of its kind. */
export const POLLER_KEY = ''
/**
 * One replica polls the store for all. Any other replica polls for itself when it has not heard of a poll for this long.
 * @limit Internal
 */
const POLLER_SILENCE_MS = 2_500

/** Where a timer runs. `passed` has the peer ids of the replicas that were passed over, and `nowhere` means that all were. */
type Route =
  | { readonly type: 'here'; readonly passed: readonly string[] }
  | { readonly type: 'elsewhere' }
  | { readonly type: 'nowhere' }

/** Decides which replica runs a timer, and which polls. A wrong answer costs only time. */
export class Owners {
  readonly #runtime: ActorRuntime
  readonly #directory: ReplicaDirectory
  readonly #servedKinds: () => string[]
  readonly #outboxes = new WeakMap<Member, TimerOutbox>()
  /** By kind, the last poll that its poller has announced. */
  readonly #lastPolls = new Map<string, { readonly poller: Member; readonly at: number }>()

  constructor(runtime: ActorRuntime, directory: ReplicaDirectory, servedKinds: () => string[]) {
    this.#runtime = runtime
    this.#directory = directory
    this.#servedKinds = servedKinds
  }

  /** Whether this replica begins timers of a kind now. */
  isActive(kind: string): boolean {
    const { scope, drain } = this.#runtime
    if (scope.cancelled || drain.hasBegun || !this.#servedKinds().includes(kind)) return false
    return this.#candidates(kind).some((replica) => this.#isSelf(replica))
  }

  activeKinds(): string[] {
    return this.#servedKinds().filter((kind) => this.isActive(kind))
  }

  polledKinds(): string[] {
    return this.activeKinds().filter((kind) => !this.#isPolledElsewhere(kind))
  }

  /** A text that changes when keys of these kinds may have moved. */
  describeLayout(kinds: readonly string[]): string {
    const replicas = kinds.flatMap((kind) => this.#candidates(kind))
    return [...kinds, ...replicas.map(({ record }) => `${record.peerId} ${record.inc}`)].join()
  }

  announcePoll(kinds: readonly string[]): void {
    for (const kind of kinds.filter((one) => this.#isSelf(this.#pollerOf(one))))
      for (const replica of this.#candidates(kind))
        if (!this.#isSelf(replica)) this.#outboxOf(kind, replica).announcePoll()
  }

  recordPoll(kind: string, peer: string): void {
    const poller = this.#pollerOf(kind)
    if (poller?.record.peerId === peer) this.#lastPolls.set(kind, { poller, at: performance.now() })
  }

  isOwn({ path }: Pick<FoundTimer, 'path'>): boolean {
    const { kind, key } = splitPath(path)
    return this.#isSelf(choose(this.#candidates(kind), key))
  }

  /**
   * Finds the replica that should run a timer, and sends it a notice unless it is this one.
   *
   * @param passed the peer ids of replicas that cannot run it
   */
  routeAndNotify(timer: FoundTimer, passed: readonly string[]): Route {
    const { kind, key } = splitPath(timer.path)
    const able = this.#candidates(kind).filter(({ record }) => !passed.includes(record.peerId))
    const owner = choose(able, key)
    if (owner === undefined) return { type: 'nowhere' }
    if (this.#isSelf(owner)) return this.isActive(kind) ? { type: 'here', passed } : { type: 'elsewhere' }
    this.#outboxOf(kind, owner).tell(timer, this.#withUnfitOwner(kind, key, passed))
    return { type: 'elsewhere' }
  }

  /**
   * Offers a timer to the replica that has claimed it. The claimant ignores the offer during its attempt, and otherwise
   * ends the claim.
   */
  remindClaimant(kind: string, timer: FoundTimer, { peerId }: TimerClaim): void {
    const peers = this.#candidates(kind).map(({ record }) => record.peerId)
    const others = peers.filter((peer) => peer !== peerId)
    this.routeAndNotify(timer, others)
  }

  #isPolledElsewhere(kind: string): boolean {
    const heard = this.#lastPolls.get(kind)
    if (heard === undefined || heard.poller !== this.#pollerOf(kind)) return false
    const silentMs = performance.now() - heard.at
    if (silentMs > POLLER_SILENCE_MS / 2) this.#directory.replicasOf(kind).probe(heard.poller)
    return silentMs < POLLER_SILENCE_MS
  }

  /**
   * Adds the key's usual owner to `passed` if it is silent or lacks its store. The next replica may not know that yet,
   * and would send the timer back.
   */
  #withUnfitOwner(kind: string, key: string, passed: readonly string[]): readonly string[] {
    const usual = choose(this.#directory.replicasOf(kind).router.members.select(), key)
    if (usual === undefined || this.#candidates(kind).includes(usual)) return passed
    return [...new Set(passed).add(usual.record.peerId)]
  }

  #pollerOf(kind: string): Member | undefined {
    return choose(this.#candidates(kind), POLLER_KEY)
  }

  #candidates(kind: string): readonly Member[] {
    return this.#directory.replicasOf(kind).candidates('')
  }

  #isSelf(replica: Member | undefined): boolean {
    return replica?.record.peerId === this.#runtime.self.id
  }

  #outboxOf(kind: string, replica: Member): TimerOutbox {
    const open = (): TimerOutbox => new TimerOutbox(this.#runtime, kind, this.#directory.replicasOf(kind), replica)
    return this.#outboxes.getOrInsertComputed(replica, open)
  }
}

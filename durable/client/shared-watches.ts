import { pause } from '../../node/async/wait-at-most.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Member } from '../../patterns/service/member.ts'
import { actingUser, errorScreenOf } from '../../rpc/access/users.ts'
import type { CallScope } from '../../rpc/caller/call-scope.ts'
import { refusesFunction } from '../../rpc/caller/refusals.ts'
import type { KindReplicas } from '../routing/kind-replicas.ts'
import { pagePauseMs } from '../routing/retry-policy.ts'
import { Attempts, pageRefusalKey } from './attempts.ts'
import { Feed, type FeedWatcher } from './feed.ts'

export interface SharedWatch {
  readonly replicas: KindReplicas
  /** `KIND#$watch` or `KIND#$presence`. */
  readonly functionId: string
  readonly key: string
  readonly onValue: FeedWatcher['onValue']
}

/** Keeps each watch of a page, and of presence, on the feed of its key's replica. */
export class SharedWatches {
  readonly #runtime: ActorRuntime
  /** By function id. */
  readonly #feeds = new WeakMap<Member, Map<string, Feed>>()

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
  }

  /** Follows a key for the scope's user, if it has one, until the scope is cancelled or no replica will serve it. */
  async follow({ replicas, functionId, key, onValue }: SharedWatch, scope: CallScope): Promise<never> {
    const refusalKey = pageRefusalKey(functionId)
    const attempts = new Attempts(replicas, refusalKey, key, scope, true)
    /** The replicas whose code or grants cannot serve this watch. */
    let unable: Set<Member> | undefined
    let failures = 0
    const watcher: FeedWatcher = {
      key,
      user: actingUser(scope),
      choicesTag: errorScreenOf(scope)?.tag,
      onValue: (bytes) => {
        attempts.succeeded()
        failures = 0
        onValue(bytes)
      },
      hasBetterReplica: (replica) => isBetter(replicas.choose(key, refusalKey, unable), replica),
    }
    for (;;) {
      const replica = await attempts.next()
      const following = this.#feedOf(replicas, replica, functionId).follow(watcher, scope)
      const end = await following.catch((error: unknown) => {
        if (refusesFunction(error)) unable = new Set(unable).add(replica)
        attempts.failed(replica, error)
      })
      if (end?.code === 'CLOSED' || end?.code === 'STATE_TOO_NEW') unable = new Set(unable).add(replica)
      if (end === null) await attempts.pause()
      else if (end !== undefined) attempts.refused(replica, end)
      // Thousands of watches fail together, so they pause longer than an actor's.
      if (failures > 0) await pause(pagePauseMs(failures), { scopes: [scope] })
      failures += 1
    }
  }

  #feedOf(replicas: KindReplicas, replica: Member, functionId: string): Feed {
    const feeds = this.#feeds.getOrInsertComputed(replica, () => new Map())
    const open = (): Feed => new Feed(replicas, replica, functionId, () => feeds.delete(functionId))
    return feeds.getOrInsertComputed(functionId, () => this.#runtime.scope.runInStartContext(open))
  }
}

/** Presence needs all watches of a key at one replica. So a watch returns to a replica that it has passed over. */
function isBetter(chosen: Member | undefined, current: Member): boolean {
  if (chosen === undefined || chosen === current) return false
  // A replica that cannot be reached stays unregistered, and the next heartbeat tries again.
  if (!chosen.isRegistered) chosen.register().catch(() => {})
  return chosen.isRegistered
}

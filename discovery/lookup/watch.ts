import { type ActorInfo, changesOnlyAdverts, infoOf } from '../records/actor-info.ts'
import { changesOf } from './changes.ts'
import type { Change, Gone } from '../core/registry/change.ts'
import { compareAge } from '../core/registry/version.ts'
import { currentDiscovery } from '../shell/discovery.ts'
import type { ActorRecord } from '../records/record.ts'
import { type FindOptions, type Selection, selectionOf } from './selection.ts'

/** An item of {@link watchActors}. */
export interface ActorChange {
  /** With `where`, `up` and `down` also mean that an actor started or stopped matching. */
  readonly type: 'up' | 'updated' | 'down'
  readonly actor: ActorInfo
  /**
   * The reason for `down`: the actor shut down (`left`), was declared `dead`, lost an ancestor (`subtree`) or
   * `restarted`. Absent when it is alive but no longer matches.
   */
  readonly why?: Gone
}

/**
 * Yields the live actors that match a name and `where`, oldest first, then every change until you leave the loop.
 * Without arguments it watches the whole mesh. A cancel point.
 *
 * @throws LimitExceeded when the consumer lags more than 10,000 changes behind, not counting the initial actors
 * @throws InvalidArgument naming the invalid argument
 * @throws GreenroomError `NO_ACTOR` when no actor is running in this process
 * @example
 * ```ts
 * for await (const { type, actor } of watchActors({ where: { tags: ['gpu'] } })) console.log(type, actor.name)
 * ```
 */
export function watchActors(
  nameOrOptions?: string | FindOptions,
  options?: FindOptions,
): AsyncGenerator<ActorChange, never> {
  return watchSelection(selectionOf(nameOrOptions, options))
}

/** Yields the current matches, oldest first, then every change. */
export function watchSelection({ matches }: Selection): AsyncGenerator<ActorChange, never> {
  const discovery = currentDiscovery()
  return changesOf(discovery.life, (push, fail) => {
    const selected = new Set<string>()
    const tell = (change: Change): void => {
      const { record } = change
      const before = selected.has(record.peerId)
      const now = change.type !== 'down' && isUp(record) && matches(record)
      if (now) selected.add(record.peerId)
      else selected.delete(record.peerId)
      if (now) push({ type: before ? 'updated' : 'up', actor: infoOf(record) })
      else if (before)
        push({ type: 'down', actor: infoOf(record), ...(change.type === 'down' ? { why: change.why } : {}) })
    }
    const present: ActorChange[] = []
    for (const record of [...discovery.directory.actors()].sort(compareAge)) {
      if (!isUp(record) || !matches(record)) continue
      selected.add(record.peerId)
      present.push({ type: 'up', actor: infoOf(record) })
    }
    const unsubscribe = discovery.onEvent((event) => {
      if (event.type !== 'up' && event.type !== 'updated' && event.type !== 'down') return
      if (event.type === 'updated' && changesOnlyAdverts(event.previous, event.record)) return
      try {
        tell(event)
      } catch (error) {
        fail(error)
      }
    })
    return { present, unsubscribe }
  })
}

/** Look-ups skip actors that are leaving. */
function isUp({ status }: ActorRecord): boolean {
  return status === 'up'
}

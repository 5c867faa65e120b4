import { type Liveness, ROOT_BLOCK_ADVICE } from '../../node/network/connections/liveness.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import type { Discovery } from './discovery.ts'

/**
 * Makes the registry the source of an actor's {@link Liveness}.
 *
 * @param overdueMs the lateness of the core's timers that have not fired yet
 * @returns a listener for the lateness of the core's timers, which shows when this root was blocked
 */
export function followLiveness(
  liveness: Liveness,
  discovery: Discovery,
  overdueMs: () => number,
): (lateMs: number) => void {
  const { state } = discovery
  const { registry, profile } = state
  const limitMs = profile.suspicion.min
  // A tombstone does not say whether it is a root's.
  const rootTombstones = new WeakSet<object>()
  discovery.onEvent((event) => {
    if (event.type !== 'down' || event.why !== 'dead' || event.record.parent !== undefined) return
    const tombstone = registry.tombstone(event.record.peerId)
    if (tombstone !== undefined) rootTombstones.add(tombstone)
  })
  const noteLateness = (lateMs: number): void => {
    const isProbed = state.own?.record.parent === undefined && state.liveness.rings.others > 0
    // The block may have begun a whole probe interval before a timer was due.
    if (lateMs > limitMs - profile.probe.interval && isProbed) liveness.noteBlocked(lateMs, limitMs)
  }
  liveness.follow({
    isAlive: (peer) => registry.get(peer) !== undefined,
    nameOf: (peer) => registry.stored(peer)?.record.name,
    explainLoss: (peer) => {
      // After a block, a closed socket may be read before the overdue timers fire.
      noteLateness(overdueMs())
      const root = registry.stored(peer)?.record.root ?? peer
      const tombstone = registry.tombstone(root)
      if (tombstone === undefined || !rootTombstones.has(tombstone)) return undefined
      return `${root === peer ? 'it' : 'its root'} was declared dead: it has crashed, is cut off, or has blocked its event loop for more than ${limitMs} ms; in that case ${ROOT_BLOCK_ADVICE}`
    },
  })
  return noteLateness
}

/**
 * Calls back once an actor has been continuously absent from the registry for `ms`, counted from now at the earliest.
 * Never fires for an unknown actor. Returns a function that cancels the timeout.
 */
export function onAbsenceTimeout(discovery: Discovery, peerId: string, ms: number, giveUp: () => void): () => void {
  let timer: LoopTimer | undefined
  const judge = (): void => {
    const isGone = hasGone(discovery, peerId)
    if (isGone) timer ??= new LoopTimer(ms, giveUp)
    else {
      timer?.stop()
      timer = undefined
    }
  }
  judge()
  const unlisten = discovery.onEvent(judge)
  return () => {
    timer?.stop()
    unlisten()
  }
}

/** Whether a known actor, or one of its ancestors, has left or been declared dead. */
function hasGone({ state: { registry } }: Discovery, peerId: string): boolean {
  if (registry.get(peerId) !== undefined) return false
  return registry.tombstone(peerId) !== undefined || registry.stored(peerId) !== undefined
}

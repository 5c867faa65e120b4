import type { ActorRecord } from '../../records/record.ts'
import { isAnsweredAtTimes, worsen } from './health.ts'
import { requestSign } from './own-record.ts'
import { emit, ownRecord, type Step } from '../state/state.ts'
import { isSmallMesh } from './suspicion.ts'
import { compareGenerations, type Generation } from '../registry/version.ts'

/**
 * Refutes an accusation by raising this actor's version above it. Returns false if there is nothing to refute.
 *
 * A cut-off actor defers the refutation, which would only restore an unreachable actor. In a small mesh most roots may
 * really be dead, so that every survivor considers itself cut off. There, occasional answers are enough.
 */
export function refute(step: Step, accusation: Generation & { readonly by: string }): boolean {
  const { state } = step
  const own = ownRecord(state)
  if (own.status === 'left' || state.signing?.status === 'left') return false
  if (compareGenerations(accusation, own) < 0) return false
  if (!state.registry.isPlausible({ ...accusation, peerId: own.peerId })) {
    state.counters.incredible++
    return false
  }
  if (accusation.inc > own.inc) {
    outbid(step, accusation, undefined)
    return true
  }
  const pending = state.signing
  if (pending !== undefined && compareGenerations(accusation, pending) < 0) return true
  const { health } = state.liveness
  if (health.cutOff && !(isSmallMesh(state) && isAnsweredAtTimes(state))) {
    const { inc, rev, by } = accusation
    if (health.accused === undefined || compareGenerations(health.accused, accusation) < 0)
      health.accused = { inc, rev, by }
    return true
  }
  health.accused = undefined
  state.counters.refutations++
  worsen(state, 1)
  emit(step, { type: 'accused', by: accusation.by })
  requestSign(step, { inc: own.inc, rev: accusation.rev + 1, seq: own.seq })
  return true
}

/** Refutes the accusation that was deferred while this actor was cut off. */
export function refuteLate(step: Step): void {
  const { accused } = step.state.liveness.health
  if (accused !== undefined) refute(step, accused)
}

/** Moves to an incarnation above one that a peer reports for this peer id. */
export function outbid(step: Step, life: { inc: number }, record: ActorRecord | undefined): void {
  const { state } = step
  const own = ownRecord(state)
  if (own.status === 'left' || state.signing?.status === 'left') return
  if (state.signing !== undefined && state.signing.inc > life.inc) return
  // Two live processes with one key would outbid each other for ever. Only signed records indicate such a process.
  if ((record !== undefined && state.reclaims >= state.limits.reclaims) || life.inc >= Number.MAX_SAFE_INTEGER - 1) {
    if (state.reclaims === state.limits.reclaims) emit(step, { type: 'conflict', record })
    state.reclaims = state.limits.reclaims + 1
    return
  }
  if (record !== undefined) state.reclaims++
  requestSign(step, { inc: Math.max(own.inc, life.inc + 1), rev: 0, seq: own.seq })
}

/**
 * Raises a child's incarnation to its parent's. A parent that outbids an earlier incarnation, for example because its
 * clock is behind, becomes younger than its children, which hides them. This applies only on the first link, so an
 * orphan of the old incarnation does not attach to the new one.
 */
export function followParent(step: Step, from: string, { peerId, inc }: ActorRecord): void {
  const { state } = step
  const own = ownRecord(state)
  if (peerId !== own.parent || from !== peerId || state.parentLinks !== 1) return
  if (own.status === 'left' || state.signing?.status === 'left') return
  if (inc > Math.max(own.inc, state.signing?.inc ?? 0)) requestSign(step, { inc, rev: 0, seq: own.seq })
}

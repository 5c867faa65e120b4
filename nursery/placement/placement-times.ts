import type { Profile } from '../../discovery/records/profile.ts'
import { ROOT_BLOCK_ADVICE } from '../../node/network/connections/liveness.ts'

/** Heartbeat timing between a hosting root and an owner. */
export interface PlacementTimes {
  /** Interval between the hosting root's heartbeats, which the owner answers. */
  readonly beatMs: number
  /** After this much silence the hosting root stops the actor, and the owner counts it as lost. */
  readonly lostAfterMs: number
}

/** Possible causes of missed heartbeats, for error messages. */
export const SILENCE_CAUSES = `the network is down, or a root has blocked its event loop: ${ROOT_BLOCK_ADVICE}`

/** The range that a hosting root accepts for `beatMs` and `lostAfterMs`. @limit Protocol, with MAX_LOST_AFTER_MS */
export const MIN_BEAT_MS = 50
export const MAX_LOST_AFTER_MS = 600_000

/**
 * `lostAfterMs` is the failure detector's fastest verdict plus one more suspicion period: 3,800 ms in profile
 * `loopback`, 8,000 ms in `lan` and 24,000 ms in `wan`.
 */
export function placementTimes({ probe, suspicion }: Profile): PlacementTimes {
  const { interval, timeout, indirect } = probe
  return { beatMs: interval, lostAfterMs: interval + timeout + indirect + 2 * suspicion.min }
}

/** The longest grace period of a hosted actor whose owner is lost. @limit Internal */
// The owner may have asked for days.
export const LOST_GRACE_MS = 1_000
/** The longest grace period of a hosted actor whose hosting root stops. @limit Internal */
export const HOST_STOP_GRACE_MS = 60_000
/** An actor on a lost host counts as gone this long after its SIGKILL was due. @limit Internal */
export const LATE_END_MS = 500

/** The longest time from a hosting root giving up on an actor to that actor's exit. */
export function lostEndMs(graceMs: number): number {
  return 1.25 * Math.min(graceMs, LOST_GRACE_MS) + LATE_END_MS
}

/**
 * The longest time from the last answered heartbeat to the actor's exit. One `beatMs` is a margin for a late timer
 * of the hosting root. All times come from the order, so the profile of that root does not matter.
 */
export function goneAfterMs({ beatMs, lostAfterMs }: PlacementTimes, graceMs: number): number {
  return lostAfterMs + beatMs + lostEndMs(graceMs)
}

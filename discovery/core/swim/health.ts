import { setTimer, type CoreState, type Step } from '../state/state.ts'

/*
 * Lifeguard's local health (Dadgar, Phillips and Currey, arXiv 1707.00788). An actor that gets no answers or runs late
 * extends its timeouts, because the fault is probably local.
 */

/** The highest local health multiplier. */
export const MAX_MULTIPLIER = 8

/**
 * The highest multiplier of suspicion timeouts. Probes slow down as well, and every survivor is unhealthy when half of
 * a mesh dies. With the full multiplier, dead roots stayed visible for over a minute in simulation.
 */
const MAX_SUSPICION_MULTIPLIER = 2

/** The answer rate is averaged over about this many probe rounds, and at least this many probes. */
const memoryRounds = 2
const memoryProbes = 4
/** The answer rates at which an actor considers itself cut off, and recovered. */
const cutOffBelow = 0.3
const healthyAbove = 0.7
/** Above this rate, one of the last two probes or several earlier ones were answered. */
const answeredAtTimes = 0.15

/** A cut-off episode is forgotten after this many maximum suspicion timeouts. */
const episodeMemory = 20

/** The local health multiplier of the profile's timeouts. */
export function healthMultiplier({ liveness }: CoreState): number {
  return 1 + Math.floor(liveness.health.score)
}

/** The multiplier of a new suspicion's timeout. */
export function suspicionMultiplier(state: CoreState): number {
  return Math.min(healthMultiplier(state), MAX_SUSPICION_MULTIPLIER)
}

/** Neither probe targets nor helpers answer, so the fault is local. */
function isAlone({ liveness }: CoreState): boolean {
  return liveness.health.cutOff && liveness.health.score >= MAX_MULTIPLIER / 2
}

/** Probes fail, and no root has sent anything for the longest suspicion timeout. */
export function isIsolated(step: Step): boolean {
  const { liveness, profile } = step.state
  return isAlone(step.state) && step.now - liveness.health.heardAt >= profile.suspicion.max * MAX_SUSPICION_MULTIPLIER
}

/** Records that a message arrived. */
export function noteHeard({ state, now }: Step, from: string): void {
  const link = state.links.get(from)
  if (link !== undefined) link.heardAt = now
  // A child on the same machine says nothing about the network.
  if (state.registry.stored(from)?.record.parent === undefined) state.liveness.health.heardAt = now
}

/** Records a failure that may be local. */
export function worsen({ liveness }: CoreState, by: number): void {
  const { health } = liveness
  health.score = Math.min(MAX_MULTIPLIER - 1, health.score + by)
}

/** Records a success. */
export function recover({ liveness }: CoreState, by: number): void {
  const { health } = liveness
  health.score = Math.max(0, health.score - by)
}

/**
 * Records whether a probe's target answered. Returns true if this ends the cut-off state.
 *
 * After repeated episodes an actor must stay healthy for increasingly long first, like BGP's route flap damping (RFC
 * 2439). Otherwise it would be added and removed for ever.
 */
export function noteAnswer({ state, now }: Step, answered: boolean, targets: number): boolean {
  const { health } = state.liveness
  health.answerRate += (Number(answered) - health.answerRate) / Math.max(memoryProbes, targets * memoryRounds)
  if (health.answerRate < cutOffBelow && !health.cutOff) {
    health.cutOff = true
    health.episodes = now - health.cutOffAt > episodeMemory * state.profile.suspicion.max ? 1 : health.episodes + 1
  }
  if (health.cutOff) health.cutOffAt = now
  if (health.answerRate < healthyAbove) health.healthySince = undefined
  else health.healthySince ??= now
  if (!health.cutOff || health.healthySince === undefined || now - health.healthySince < probation(state)) return false
  health.cutOff = false
  return true
}

export function isAnsweredAtTimes({ liveness }: CoreState): boolean {
  return liveness.health.answerRate > answeredAtTimes
}

/** Resets the answer rate when there is no root to probe. Returns whether this actor was cut off. */
export function resetAnswers({ liveness }: CoreState): boolean {
  const { health } = liveness
  const was = health.cutOff
  health.answerRate = 1
  health.cutOff = false
  return was
}

function probation({ profile, liveness }: CoreState): number {
  const { episodes } = liveness.health
  return episodes < 2 ? 0 : profile.suspicion.max * Math.min(1, 2 ** (episodes - 3))
}

/**
 * A late timer means that this process was paused or blocked. Answers may be waiting in its buffers, so deadlines are
 * extended by the lag and no peer is accused on waking.
 */
export function noteLag(step: Step, dueAt: number): void {
  const { state, now } = step
  const { health, probes, suspicions } = state.liveness
  const { timeout } = state.profile.probe
  const lag = now - Math.max(dueAt, health.lagSeenAt)
  if (lag < timeout / 2) return
  health.lagSeenAt = now
  health.heardAt += lag
  state.counters.lags++
  worsen(state, Math.min(2, lag / timeout))
  for (const probe of probes.values()) probe.dueAt = Math.max(probe.dueAt + lag, now + timeout)
  for (const suspicion of suspicions.values()) {
    suspicion.since += lag
    suspicion.deadline += lag
  }
  const due = state.timers.get('suspicion')
  if (due !== undefined) setTimer(step, 'suspicion', due + lag)
}

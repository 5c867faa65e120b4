import type { Ack, Probe, ProbeRequest } from '../state/messages.ts'
import { endOf } from '../registry/tombstones.ts'
import { setTimerBy, ownRecord, send, type Step } from '../state/state.ts'

/*
 * Answers probes, and probes on behalf of neighbours. A request causes at most one dial of a known root, and requests
 * are limited per neighbour, so they cannot be used to flood a target.
 */

export function onProbe(step: Step, from: string, { seq }: Probe): void {
  const { state, now } = step
  send(step, from, { type: 'ack', seq, digest: state.registry.digest })
  // The sender needs this link.
  const link = state.links.get(from)
  if (link !== undefined) link.idleSince = undefined
  const suspicion = state.liveness.suspicions.get(from)
  // Notify a sender that is suspected or declared dead, so that it can refute.
  if (suspicion !== undefined) {
    const { peerId, inc, rev } = suspicion
    const accusation = { peerId, inc, rev, by: ownRecord(state).peerId, age: 0 }
    send(step, from, { type: 'facts', facts: [{ kind: 'suspect', accusation }], claim: null })
  }
  const tombstone = state.registry.tombstone(from)
  if (tombstone !== undefined && state.registry.stored(from) === undefined)
    send(step, from, { type: 'facts', facts: [{ kind: 'end', end: endOf(tombstone, now) }], claim: null })
}

/** Probes another root for a neighbour that gets no answer from it. */
export function onProbeRequest(step: Step, from: string, { seq, target }: ProbeRequest): void {
  const { state, now } = step
  const { indirectProbes } = state.liveness
  if (target === ownRecord(state).peerId) {
    send(step, from, { type: 'ack', seq, digest: state.registry.digest })
    return
  }
  if (!state.registry.hasRoot(from)) return
  let each = 0
  for (const relay of indirectProbes.values()) if (relay.from === from) each++
  if (
    !state.registry.hasRoot(target) ||
    each >= state.limits.indirectProbesEach ||
    indirectProbes.size >= state.limits.indirectProbes
  ) {
    send(step, from, { type: 'nack', seq })
    return
  }
  const own = ++state.liveness.seq
  // The nack must arrive before the requester's timeout.
  const until = now + state.profile.probe.indirect * 0.8
  const relay = { from, seq, target, until, sent: false, done: false }
  indirectProbes.set(own, relay)
  if (state.links.has(target)) {
    relay.sent = true
    send(step, target, { type: 'probe', seq: own, digest: state.registry.digest })
  } else step.review = true
  setTimerBy(step, 'probe', until)
}

/** Sends the indirect probes that were waiting for this link. */
export function onLinked(step: Step, peerId: string): void {
  const { state } = step
  for (const [seq, relay] of state.liveness.indirectProbes) {
    if (relay.target !== peerId || relay.sent) continue
    relay.sent = true
    send(step, peerId, { type: 'probe', seq, digest: state.registry.digest })
  }
}

/** Forwards the ack of an indirect probe. Returns false for any other ack. */
export function forwardAck(step: Step, from: string, { seq }: Ack): boolean {
  const { state } = step
  const relay = state.liveness.indirectProbes.get(seq)
  if (relay === undefined || relay.target !== from) return false
  // The entry stays until it expires, which limits the rate of requests.
  if (!relay.done) send(step, relay.from, { type: 'ack', seq: relay.seq, digest: state.registry.digest })
  relay.done = true
  return true
}

/** Removes expired indirect probes and nacks unanswered ones. Returns the next deadline. */
export function expireIndirectProbes(step: Step): number {
  const { state, now } = step
  const { indirectProbes } = state.liveness
  let next = Infinity
  for (const [seq, relay] of indirectProbes) {
    if (now < relay.until) {
      next = Math.min(next, relay.until)
      continue
    }
    indirectProbes.delete(seq)
    if (!relay.done) send(step, relay.from, { type: 'nack', seq: relay.seq })
  }
  return next
}

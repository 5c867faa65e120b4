import { claimLinks } from '../leases/claims.ts'
import { electorsToLink } from '../state/electorate.ts'
import { dropLink, ownRecord, type Step } from '../state/state.ts'

/** The roots that this one needs a link to. */
export function wantedLinks(step: Step): Set<string> {
  const { state } = step
  const own = ownRecord(state)
  const { rings, indirectProbes } = state.liveness
  const wanted = new Set(rings.neighbours(() => state.registry.roots()))
  for (const peerId of electorsToLink(step)) wanted.add(peerId)
  for (const peerId of claimLinks(step)) wanted.add(peerId)
  wanted.delete(own.peerId)
  for (const { target, sent } of indirectProbes.values()) if (!sent) wanted.add(target)
  return wanted
}

/** Drops links that have been unneeded for a while. Returns the time of the next check. */
export function trimLinks(step: Step): number {
  const { state, now } = step
  const own = ownRecord(state)
  if (own.parent !== undefined || !state.joined || state.links.size === 0) return Infinity
  if (now < state.trimAt) return state.trimAt
  const pause = state.profile.linger / 2
  state.trimAt = now + pause
  const wanted = wantedLinks(step)
  for (const [peerId, link] of state.links) {
    if (wanted.has(peerId) || state.registry.stored(peerId)?.record.parent !== undefined) link.idleSince = undefined
    else if (link.idleSince === undefined) link.idleSince = now
    else if (now - link.idleSince >= pause) dropLink(step, peerId)
  }
  return state.trimAt
}

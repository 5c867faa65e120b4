import type { Turn } from '../state/state.ts'

/** The links needed for claims: from the arbiter to roots with claims, and from those roots to the arbiter. */
export function claimLinks({ state, now }: Turn): string[] {
  const { claims, election, registry, profile, arbiter } = state
  if (election.reign === undefined) {
    return arbiter !== null && now < claims.passedAt + profile.claimLease ? [arbiter.peerId] : []
  }
  const roots = new Set<string>()
  for (const { via, claims: kept } of claims.office?.parties.values() ?? []) if (kept.size > 0) roots.add(via)
  return [...roots].filter((via) => registry.get(via)?.parent === undefined)
}

// Tells discovery which of the roots that this one was told of are missing. They may have a mesh of their own.
import { endpointsOf } from '../../node/network/connections/multiaddrs.ts'
import { stopTimer } from '../../node/scopes/clock.ts'
import { startMeshInterval } from '../../node/scopes/mesh-clock.ts'
import type { PeerHint } from '../core/state/input.ts'
import type { Rendezvous } from '../rendezvous/rendezvous.ts'
import type { Discovery } from '../shell/discovery.ts'
import { presenceIn } from '../core/swim/lost-roots.ts'

export interface ExpectedSeed {
  /** Describes it in warnings. */
  readonly what: string
  isPresent(): boolean
}

/** Checks the seeds now, with every renewal of claims, and when a missing one may have come. Returns a stop function. */
export function expectSeeds(discovery: Discovery, seeds: readonly ExpectedSeed[]): () => void {
  if (seeds.length === 0) return () => {}
  const { claimRenew, claimLease, tombstoneTtl } = discovery.state.profile
  const seenAt = new Map(seeds.map((seed) => [seed, discovery.now() - claimLease]))
  const check = (): void => {
    for (const seed of seeds) {
      if (seed.isPresent()) seenAt.set(seed, discovery.now())
      const absentMs = discovery.now() - seenAt.get(seed)!
      // A seed that is back within a lease has granted nothing. A mesh that has long done without one has retired it.
      const isRetired = absentMs >= tombstoneTtl && hasRemoteLink(discovery)
      discovery.noteSeed(seed.what, absentMs >= claimLease && !isRetired)
    }
  }
  check()
  const timer = startMeshInterval(claimRenew, check)
  const unlisten = discovery.onEvent((event) => {
    if (event.type === 'up' && event.record.parent === undefined && discovery.state.missingSeeds.size > 0) check()
  })
  return () => {
    stopTimer(timer)
    unlisten()
  }
}

/** The seeds on other machines whose peer ids are known. */
export function seedsOfJoin(discovery: Discovery, join: readonly PeerHint[]): ExpectedSeed[] {
  return join.flatMap((hint) => {
    const [endpoint] = endpointsOf(hint.addrs)
    const isPresent = (): boolean => discovery.state.registry.hasRoot(hint.peerId) || presenceIn(discovery.state)(hint)
    return endpoint === undefined ? [] : [{ what: `the root at ${endpoint}`, isPresent }]
  })
}

/** Missing until this root has seen one that is not on its machine. */
export function otherMachines(discovery: Discovery, rendezvous: Pick<Rendezvous, 'known'>): ExpectedSeed {
  let hasMet = false
  const isPresent = (): boolean => {
    hasMet ||= seesOtherMachine(discovery, rendezvous)
    return hasMet
  }
  return { what: 'all other machines that this one has met', isPresent }
}

export function seesOtherMachine({ state, self }: Discovery, rendezvous: Pick<Rendezvous, 'known'>): boolean {
  const here = new Set([self.id, ...rendezvous.known.map(({ peerId }) => peerId)])
  return [...state.registry.roots()].some(({ peerId }) => !here.has(peerId))
}

export function hasRemoteLink({ state }: Discovery): boolean {
  return state.links.values().some(({ isRemote }) => isRemote)
}

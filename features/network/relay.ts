import { inspect } from 'node:util'
import type { PeerHint } from '../../discovery/core/state/input.ts'
import { profiles } from '../../discovery/records/profile.ts'
import { identifyRoots } from '../../discovery/seeds/identify-roots.ts'
import { readJoinSeeds } from '../../discovery/seeds/join-addresses.ts'
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { RelayReservations } from '../../node/network/reservations/relay-reservations.ts'
import type { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import type { MeshSeeds } from '../joining/find-seeds.ts'
import type { RelayOption } from '../../discovery/seeds/address-options.ts'
import type { FeatureHooks } from '../../nursery/runtime/feature.ts'
import { holdableWait } from '../../nursery/runtime/teardown.ts'

/** The relays through which a root is reached. */
export interface RelayConfig {
  /** The choice of the `relay` option, if it makes one. */
  readonly wanted: Exclude<RelayOption, 'off' | 'offer'> | undefined
  /** Relays that are named by circuit addresses in `listen`. */
  readonly listened: readonly PeerHint[]
}

/** Keeps reservations at relays, so that peers can reach a root behind a NAT. */
export async function relay(
  { wanted, listened }: RelayConfig,
  seeds: MeshSeeds,
  secrets: MeshSecrets,
): Promise<FeatureHooks> {
  const found = wanted === undefined ? [] : await findRelays(wanted, seeds, secrets)
  let reservations: RelayReservations | undefined
  return {
    async beforeJoin(runtime) {
      const { network, options } = runtime
      reservations = new RelayReservations(network, [...found, ...listened], wanted === 'auto')
      runtime.atEnd(() => reservations?.close())
      await holdableWait(profiles[options.profile].joinWait, reservations.first)
      // Children take their relay from these addresses.
      await runtime.publishAddresses(network.addresses())
    },
    onAddressChange: () => reservations?.moved(),
  }
}

/**
 * Returns the roots that the `relay` option chooses. An address without a peer id is dialled to learn it.
 *
 * @throws InvalidArgument when neither the options nor the stored membership name a root
 * @throws GreenroomError `MESH_UNREACHABLE` when no address has a peer id and none answers
 */
export async function findRelays(
  wanted: Exclude<RelayOption, 'off' | 'offer'>,
  seeds: MeshSeeds,
  secrets: MeshSecrets,
): Promise<readonly PeerHint[]> {
  if (typeof wanted === 'string' && seeds.hints.length > 0) return seeds.hints
  const { hints, places } = typeof wanted === 'string' ? seeds : readJoinSeeds(wanted)
  const relays = [...hints, ...(await identifyRoots(places, secrets))]
  if (relays.length > 0) return relays
  if (places.length === 0)
    throw new InvalidArgument(
      `relay: ${inspect(wanted)} has no root to use as a relay: join by an invitation, or by addresses, or name the relays`,
    )
  throw new GreenroomError(
    'MESH_UNREACHABLE',
    `no relay answers at ${places.join(', ')}: start it first, or append /p2p/<its peer id> to its address`,
  )
}

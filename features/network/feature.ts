import * as option from '../../node/input/option-types.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { isExternalAddress, isRelayed, relaysIn } from '../../node/network/connections/multiaddrs.ts'
import type { MeshSeeds } from '../joining/find-seeds.ts'
import { type RelayOption, relayType } from '../../discovery/seeds/address-options.ts'
import { routeMapOf } from '../../discovery/seeds/registry-routes.ts'
import { isPrivateMesh } from '../../nursery/runtime/runtime-options.ts'
import type { RelayConfig } from './relay.ts'
import type { FromResident } from './shared-port.ts'

// The optional ways in which a root finds other roots, and in which they reach it.

export interface RelayFeatureOptions {
  /**
   * `off` keeps this root from relaying for other programs, and its tree from being relayed. Default: two members that
   * cannot dial each other are connected through a root that reaches both, and that cannot read their traffic.
   *
   * The other values set up a relay in advance. An invitation then has the relay's addresses too.
   *
   * `offer` lets all members keep a reservation at this root.
   *
   * `use` keeps reservations for this root and its descendants at up to two of the roots that it joins through.
   *
   * `auto` is like `use`, but skips relays that can dial this root directly, and advertises a forwarded port that they
   * find.
   *
   * A list of addresses names the relays to use.
   */
  readonly relay?: RelayOption
}

export interface MdnsFeatureOptions {
  /**
   * Finds roots on the local network, and announces this one, by multicast DNS; default false. Needs `mesh`, the same
   * secret on both sides, and a non-loopback `listen` address. Outsiders can see the announcements but cannot read
   * them.
   */
  readonly mdns?: boolean
}

/** Options of every root that these features read. */
interface Addresses {
  readonly listen?: readonly string[]
  readonly announce?: readonly string[]
}

/** A root gets this from its `join` option. */
export interface SeedSettings {
  readonly seeds?: MeshSeeds
}

interface RouteSettings {
  /** Whether the tree neither relays nor is relayed. */
  readonly isRelayOff?: boolean
  readonly isResident?: boolean
}

export const namedMesh: Feature = {
  async start(_settings, { options: { files } }) {
    if (files === undefined) return undefined
    return (await import('./named-mesh.ts')).namedMesh(files)
  },
}

export const seedLookup: Feature<object, SeedSettings> = {
  async start({ seeds }) {
    if (seeds === undefined || seeds.places.length === 0) return undefined
    return (await import('./seed-lookup.ts')).seedLookup(seeds)
  },
}

export const routes: Feature<object, RouteSettings> = {
  configure: (options: Addresses & RelayFeatureOptions) => ({ isRelayOff: refusesRelays(options) }),
  inherit: ({ isRelayOff }) => (isRelayOff === true ? { isRelayOff } : {}),
  start({ isRelayOff = false, isResident = false }, { options: { mesh, parent } }) {
    if (isPrivateMesh(mesh)) return undefined
    return {
      onDiscovery(discovery) {
        if (parent === undefined) discovery.advertise({ relay: isRelayOff ? 'off' : isResident ? 'resident' : 'on' })
      },
      attach: ({ network, discovery }) => network.routes.start(routeMapOf(discovery, isRelayOff)),
    }
  },
}

/** A root that is told to listen only on its own machine is not to be reached from others. */
function refusesRelays({ relay: choice, listen, announce = [] }: Addresses & RelayFeatureOptions): boolean {
  if (choice !== undefined) return choice === 'off'
  return listen !== undefined && ![...listen, ...announce].some((one) => isExternalAddress(one) || isRelayed(one))
}

export const relay: Feature<RelayFeatureOptions, SeedSettings & { readonly relays?: RelayConfig }> = {
  options: { relay: relayType },
  configure({ relay: choice, listen = [], announce = [] }: RelayFeatureOptions & Addresses) {
    const wanted = choice === 'offer' || choice === 'off' ? undefined : choice
    if (wanted !== undefined && announce.length > 0)
      throw new InvalidArgument("announced addresses replace relayed ones: give either 'announce' or 'relay'")
    const listened = relaysIn(listen)
    return wanted === undefined && listened.length === 0 ? {} : { relays: { wanted, listened } }
  },
  async start({ relays, seeds }, { options }) {
    if (relays === undefined || seeds === undefined) return undefined
    return (await import('./relay.ts')).relay(relays, seeds, options.secrets)
  },
}

/** A port other than 0, or a socket's path. */
const FIXED_ADDRESS = /\/tcp\/[1-9]|^\/unix\//

export const fixedPorts: Feature<object, RouteSettings> = {
  async start({ isResident, isRelayOff = false }, actor) {
    const { network } = actor.options
    // The other programs of a machine need the resident root's port, and its lock keeps a second one from starting.
    if (isResident === true || typeof network?.listen !== 'object') return undefined
    const addresses = network.listen.filter((address) => FIXED_ADDRESS.test(address) && !isRelayed(address))
    if (addresses.length === 0) return undefined
    return await (await import('./fixed-ports.ts')).fixedPorts(addresses, actor, isRelayOff)
  },
}

export const handoff: Feature = {
  // Only Linux is known to keep a socket intact when its sender closes it before the receiver has it.
  async start(_settings, { options: { network, secrets } }) {
    if (!network?.relays || process.platform !== 'linux') return undefined
    return (await import('./handoff.ts')).handoff(secrets)
  },
}

export const sharedPort: Feature<object, RouteSettings & { readonly fromResident?: FromResident }> = {
  configure(options: Addresses & RelayFeatureOptions & { readonly profile?: string }, { isResident }) {
    const port = (options.listen ?? options.relay ?? options.announce?.[0]) === undefined
    const profile = options.profile === undefined
    return !isResident && (port || profile) ? { fromResident: { port, profile } } : { isResident }
  },
  async start({ isResident, isRelayOff, fromResident }, { options: { files } }) {
    if (files === undefined) return undefined
    if (isResident === true) return (await import('./shared-port.ts')).sharePort(files.rendezvous, isRelayOff !== true)
    if (fromResident === undefined) return undefined
    return await (await import('./shared-port.ts')).useSharedPort(files.rendezvous, fromResident)
  },
}

export const meshProfile: Feature<object, SeedSettings & { readonly takesMeshProfile?: boolean }> = {
  configure: ({ profile }: { readonly profile?: string }) => ({ takesMeshProfile: profile === undefined }),
  async start({ takesMeshProfile, seeds }, { options: { files } }) {
    if (takesMeshProfile !== true || seeds === undefined || files === undefined) return undefined
    return (await import('./mesh-profile.ts')).meshProfile(files, seeds)
  },
}

export const mdns: Feature<MdnsFeatureOptions> = {
  options: { mdns: option.boolean },
  configure(options, root) {
    if (options.mdns !== true) return {}
    root.refuseInGuest('mdns')
    root.requireNamedMesh('mdns', 'mdns needs')
    return { mdns: true }
  },
  async start(settings) {
    if (settings.mdns !== true) return undefined
    return (await import('./mdns.ts')).mdns()
  },
}

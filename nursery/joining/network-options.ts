import { inspect } from 'node:util'
import { multiaddr } from '@multiformats/multiaddr'
import type { PeerHint } from '../../discovery/core/state/input.ts'
import { identifyRoots } from '../../discovery/seeds/identify-roots.ts'
import { readJoinPlaces } from '../../discovery/seeds/join-addresses.ts'
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { readAddresses } from '../../node/input/address.ts'
import { type OptionType, showGiven } from '../../node/input/read-options.ts'
import type { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import { MAX_GATEWAYS } from '../../node/network/nat/port-mapping.ts'
import { leadsOutside } from '../../node/network/nat/relay.ts'
import type { Joining } from './joining.ts'

/**
 * What a root has to do with relays: offers one, or is reached by those that it joins by, always or when they cannot connect to it,
 * or by these.
 */
export type RelayOption = 'offer' | 'use' | 'auto' | readonly string[]

/** What follows from it. */
export interface Relaying {
  /** Whom it passes on connections to: nobody, actors of its machine, or all members. */
  readonly relays: boolean | 'members'
  /** By whom it is reached. */
  readonly through: readonly PeerHint[]
  /** Whether by those alone who cannot connect to it. */
  readonly unlessReached?: boolean
}

/** An address of each kind that can be used. */
const EXAMPLES = { listen: '/ip4/0.0.0.0/tcp/4001', announce: '/dns4/studio.example/tcp/4001' } as const

/** The type of the `listen` or `announce` option. */
export function addressesType(use: keyof typeof EXAMPLES): OptionType<readonly string[]> {
  return (value, path) => {
    const addresses = readAddresses(value, path, use)
    checkAddresses(use, addresses)
    return addresses
  }
}

export const relayType: OptionType<RelayOption> = (value, path) => {
  if (value === 'offer' || value === 'use' || value === 'auto') return value
  if (!Array.isArray(value) && !(typeof value === 'string' && /[:/]/.test(value)))
    throw new InvalidArgument(`${path} is 'offer', 'use', 'auto' or an array of addresses, got ${showGiven(value)}`)
  const addresses = readAddresses(value, path, 'dial')
  readJoinPlaces(addresses, path)
  return addresses
}

export const portMappingType: OptionType<boolean | readonly string[]> = (value, path) => {
  if (typeof value === 'boolean') return value
  if (Array.isArray(value) && value.length > 0 && value.length <= MAX_GATEWAYS && value.every(isHttp))
    return value as string[]
  throw new InvalidArgument(
    `${path} is true, or an array of at most ${MAX_GATEWAYS} URLs like 'http://192.168.1.1:5000/rootDesc.xml', got ${showGiven(value)}`,
  )
}

/**
 * The roots that the `relay` option chooses. Those given without a peer id are asked for it.
 *
 * @throws GreenroomError `MESH_UNREACHABLE` when none has a peer id and none answers
 */
export async function findRelays(
  relay: RelayOption | undefined,
  joining: Joining,
  secrets: MeshSecrets,
): Promise<readonly PeerHint[]> {
  if (relay === undefined || relay === 'offer') return []
  if (typeof relay === 'string' && joining.hints.length > 0) return joining.hints
  const { hints, places } = typeof relay === 'string' ? joining : readJoinPlaces(relay)
  const relays = [...hints, ...(await identifyRoots(places, secrets))]
  if (relays.length > 0 || places.length === 0) return relays
  throw new GreenroomError(
    'MESH_UNREACHABLE',
    `no relay answers at ${places.join(', ')}: start it first, or append /p2p/<its peer id> to its address`,
  )
}

/** @throws InvalidArgument naming the first address that is none, or that no transport is for */
function checkAddresses(option: keyof typeof EXAMPLES, addresses: readonly string[]): void {
  const wrong = addresses.find((address) => !isCarried(address))
  if (wrong === undefined) return
  throw new InvalidArgument(
    `${option} cannot use the address ${showGiven(wrong)}: give one like '${EXAMPLES[option]}', 'host:4001' or ':4001'`,
  )
}

function isCarried(address: string): boolean {
  try {
    return multiaddr(address)
      .getComponents()
      .some(({ name }) => name === 'tcp' || name === 'unix')
  } catch {
    return false
  }
}

/** @throws InvalidArgument naming what does not go together */
export function readRelayOption(
  relay: RelayOption | undefined,
  listen: readonly string[] | undefined,
  announce: readonly string[] | undefined,
  through: readonly PeerHint[],
): Relaying {
  const isOpen = listen?.some(leadsOutside) ?? false
  if (relay === undefined) return { relays: isOpen, through: [] }
  if (relay === 'offer') {
    if (isOpen) return { relays: 'members', through: [] }
    throw new InvalidArgument(
      "a relay is reached from other machines: give run() or joinMesh() a 'listen' address beyond the loopback interface as well as relay: 'offer'",
    )
  }
  if (announce !== undefined && announce.length > 0)
    throw new InvalidArgument("what is announced replaces all other addresses: give either 'announce' or 'relay'")
  if (through.length > 0) return { relays: isOpen, through, ...(relay === 'auto' ? { unlessReached: true } : {}) }
  throw new InvalidArgument(
    `relay: ${inspect(relay)} asks the roots that this one joins by: join by an invitation, or by addresses, or name the relays`,
  )
}

/** @throws InvalidArgument */
export function checkPortMapping(
  routers: boolean | readonly string[] | undefined,
  listen: readonly string[] | undefined,
): boolean | readonly string[] {
  if (routers === undefined || routers === false) return false
  if (!(listen?.some(leadsOutside) ?? false))
    throw new InvalidArgument(
      "a router passes on to a port that is open: give run() or joinMesh() a 'listen' address beyond the loopback interface as well as 'portMapping'",
    )
  return routers
}

function isHttp(url: unknown): boolean {
  return typeof url === 'string' && /^https?:$/.test(URL.parse(url)?.protocol ?? '')
}

import { lookup } from 'node:dns/promises'
import { multiaddr } from '@multiformats/multiaddr'
import { webSocketEndpoint } from '../../node/network/transports/transport-addresses.ts'

/** Addresses dialled per DNS name. @limit Internal */
export const MAX_PLACE_ADDRESSES = 64

/** Resolves a DNS name. Family 0 means both IPv4 and IPv6. */
export type Resolve = (name: string, family: 0 | 4 | 6) => Promise<readonly { address: string; family: number }[]>

/**
 * The addresses to dial for a seed without a peer id: one for each IP address of its DNS name.
 *
 * @throws the resolver's error
 */
export async function resolveSeed(place: string, resolve: Resolve = bySystem): Promise<string[]> {
  const [host, ...rest] = multiaddr(place).getComponents()
  // A proxy needs the name, for its certificate and to choose a site.
  const websocket = webSocketEndpoint(place)
  if (!host?.name.startsWith('dns') || websocket?.isSecure === true) return [place]
  const addresses = await resolve(host.value ?? '', host.name === 'dns4' ? 4 : host.name === 'dns6' ? 6 : 0)
  const suffix = multiaddr(rest).toString()
  const found = addresses.slice(0, MAX_PLACE_ADDRESSES).map((one) => `/ip${one.family}/${one.address}${suffix}`)
  return websocket === undefined ? found : [...found, place]
}

/** The look-ups in progress. Node runs only two at once, so a second one of a silent name would block all other names. */
const lookups = new Map<string, ReturnType<Resolve>>()

const bySystem: Resolve = async (name, family) => {
  const key = `${name} ${family}`
  return await lookups.getOrInsertComputed(key, () =>
    lookup(name, { all: true, family }).finally(() => lookups.delete(key)),
  )
}

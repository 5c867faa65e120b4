import { framingOf, reachOf } from './local-interfaces.ts'
import { relayIn } from './multiaddrs.ts'

/** Addresses that an actor or gateway announces. One of each kind has priority. @limit Membership */
// A record holds no more.
export const MAX_ADVERTISED_ADDRESSES = 8

/**
 * Shortens a list to {@link MAX_ADVERTISED_ADDRESSES}, and keeps its order. The first address of each kind of route has
 * priority, so that many interfaces cannot displace a relay, IPv6 or the address for this machine's own processes.
 *
 * @param addresses in dial order
 * @param interfaces interface names by IP address
 */
export function selectAddresses(addresses: readonly string[], interfaces: ReadonlyMap<string, string>): string[] {
  const routes = Map.groupBy(addresses, (address) => routeOf(address, interfaces))
  const firsts = [...routes].flatMap(([route, [first]]) => (route === undefined ? [] : [first!]))
  // Each end of the dial order is the only way for some peers: the first for other machines, the last for this one.
  const byPriority = new Set([...addresses.slice(0, 1), ...firsts.slice(-2), ...firsts, ...addresses])
  const selected = new Set(byPriority.values().take(MAX_ADVERTISED_ADDRESSES))
  return addresses.filter((address) => selected.has(address))
}

/** Names the kind of route that an address offers; undefined if it only gets room that is left over. */
function routeOf(address: string, interfaces: ReadonlyMap<string, string>): string | undefined {
  const reach = reachOf(address, interfaces)
  const family = address.split('/')[1]
  if (reach === 'bridge' || reach === 'relayedByBridge') return undefined
  if (reach === 'relayed') return `${relayIn(address)?.split('/').at(-1)} ${family}`
  if (reach === 'external') return `${family} ${framingOf(address)}`
  return reach
}

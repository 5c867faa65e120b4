import type { Entry } from '../../discovery/rendezvous/rendezvous.ts'
import { isExternalAddress, isRelayed, relayAddress } from '../../node/network/connections/multiaddrs.ts'
import { CurrentRelay } from '../../node/network/reservations/current-relay.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { FeatureHooks, StartingActor } from '../../nursery/runtime/feature.ts'
import { Handover } from '../../nursery/runtime/handover.ts'

/** Takes listen addresses over from a draining root, and leaves them to the next version in turn. */
export async function fixedPorts(
  addresses: readonly string[],
  { options, teardown }: StartingActor,
  isRelayOff: boolean,
): Promise<FeatureHooks> {
  const wait = { scope: options.startScope }
  const handovers = await Promise.all(
    addresses.map(async (one) => await Handover.take(endpointOf(one), teardown, wait)),
  )
  let needsRelay = !isRelayOff
  return {
    attach(runtime) {
      const { network } = runtime
      for (const [index, address] of addresses.entries()) {
        const release = async (): Promise<void> => {
          if (needsRelay) relayThroughNextVersion(runtime)
          needsRelay = false
          await network.moveListener(address)
          // Peers would take a refusal at the old address for a death.
          await runtime.publishAddresses(network.addresses())
        }
        handovers[index]!.offer(runtime, release, async () => await network.addListener(address))
      }
    },
  }
}

/** Keeps a reservation at whichever root takes this one's ports, because a firewall may refuse all other ports. */
function relayThroughNextVersion(runtime: ActorRuntime): void {
  const { network, options, self } = runtime
  const own = new Set(self.addresses.filter(isExternalAddress).map(endpointOf))
  const isNext = ({ peerId, addrs }: Entry): boolean =>
    peerId !== self.id && addrs.some((address) => !isRelayed(address) && own.has(endpointOf(address)))
  const relay = new CurrentRelay(network)
  const unlisten = options.files?.rendezvous.onChange((all) => relay.use(relayAddress(all.find(isNext)?.addrs ?? [])))
  runtime.atEnd(() => {
    unlisten?.()
    relay.use(undefined)
  })
}

/** `ip:port`, whatever the transport. A socket's path stays as it is. */
function endpointOf(address: string): string {
  return address.replace(/^\/ip[46]\/([^/]+)\/tcp\/(\d+).*/, '$1:$2')
}

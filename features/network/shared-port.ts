import type { Entry, Rendezvous } from '../../discovery/rendezvous/rendezvous.ts'
import type { ResidentRootOffer } from '../../discovery/rendezvous/rendezvous-entry.ts'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { isExternalAddress } from '../../node/network/connections/multiaddrs.ts'
import { CurrentRelay } from '../../node/network/reservations/current-relay.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { FeatureHooks } from '../../nursery/runtime/feature.ts'

/** The settings that a root's options leave to this machine's resident root. */
export interface FromResident {
  readonly port: boolean
  readonly profile: boolean
}

/** For the resident root: tells this machine's programs its profile, and the relay that its own children use. */
export function sharePort(rendezvous: Rendezvous, relays: boolean): FeatureHooks {
  let runtime: ActorRuntime | undefined
  const publish = async (): Promise<void> => {
    if (runtime === undefined) return
    // A reservation that is made before the machine has an address would hold none.
    const relay = relays && runtime.self.addresses.some(isExternalAddress) ? runtime.relay : undefined
    await rendezvous.offer({ profile: runtime.options.profile, relay })
  }
  return {
    async beforeJoin(started) {
      runtime = started
      await publish()
    },
    onAddressChange: () =>
      void publish().catch((error: unknown) =>
        areaLog('nursery').warn(`could not tell this machine's programs the new relay: ${describeError(error)}`),
      ),
  }
}

/** For other programs: takes the settings that they leave open from the resident root, whenever one runs. */
export async function useSharedPort(rendezvous: Rendezvous, inherits: FromResident): Promise<FeatureHooks> {
  let offer = offerIn(await rendezvous.entries())
  const relay = (): string | undefined => (inherits.port ? offer?.relay : undefined)
  return {
    // Listening from the start puts the relayed address into the first record, so the root can be called as soon as it
    // is found.
    network: { relay: relay() },
    chooseProfile: () => (inherits.profile ? offer?.profile : undefined),
    relayForChildren: relay,
    beforeJoin(runtime) {
      const current = new CurrentRelay(runtime.network)
      runtime.atEnd(() => current.use(undefined))
      current.use(relay())
      const { profile } = runtime.options
      const follow = (entries: readonly Entry[]): void => {
        const now = offerIn(entries)
        // Leases that were granted under one profile would be unsafe under another.
        if (inherits.profile && now !== undefined && now.profile !== profile && now.profile !== offer?.profile)
          areaLog('nursery').warn(
            `this program keeps profile '${profile}', but the resident root has since started with '${now.profile}': restart the program, or give it profile: '${now.profile}'`,
          )
        offer = now
        current.use(relay())
      }
      runtime.atEnd(rendezvous.onChange(follow))
    },
  }
}

function offerIn(entries: readonly Entry[]): ResidentRootOffer | undefined {
  return entries.find(({ hostPeer }) => hostPeer !== undefined)?.hostPeer
}

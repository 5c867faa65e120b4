import { LanWatch } from '../../discovery/seeds/lan-watch.ts'
import type { FeatureHooks } from '../../nursery/runtime/feature.ts'

/** Finds roots on the local network, and announces this one, by multicast DNS. */
export function mdns(): FeatureHooks {
  let watch: LanWatch | undefined
  return {
    async beforeJoin(runtime) {
      const { network, discovery, options } = runtime
      watch = await LanWatch.open({ network, discovery, secrets: options.secrets })
      runtime.atEnd(() => watch?.close())
    },
    onAddressChange: () => watch?.moved(),
  }
}

import type { FeatureHooks } from '../../nursery/runtime/feature.ts'
import { Handover } from '../../nursery/runtime/handover.ts'
import type { Teardown } from '../../nursery/runtime/teardown.ts'

/** Takes listen addresses over from a draining root, and leaves them to the next version in turn. */
export async function fixedPorts(addresses: readonly string[], teardown: Teardown): Promise<FeatureHooks> {
  const handovers = await Promise.all(addresses.map(async (address) => await Handover.take(address, teardown)))
  return {
    attach(runtime) {
      const { network } = runtime
      for (const [index, handover] of handovers.entries())
        handover.offer(runtime, async () => {
          await network.moveListener(addresses[index]!)
          // Peers would take a refusal at the old address for a death.
          await runtime.publishAddresses(network.addresses())
        })
    },
  }
}

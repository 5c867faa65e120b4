import type { HostingOptions } from './hosting-options.ts'
import { offerHosting, openHosting } from './hosting.ts'
import type { Extension } from '../../nursery/runtime/feature.ts'

/** Starts actors for other members of the mesh. They end with the root's cancel scope. */
export function hosting(settings: Required<HostingOptions>): Extension {
  return { beforeAnnounce: offerHosting, afterJoin: async (runtime) => await openHosting(runtime, settings) }
}

import type { HostingOptions } from '../placement/hosting-options.ts'
import { offerHosting, openHosting } from '../placement/hosting.ts'
import type { Extension } from '../runtime/extension.ts'

/** Starts actors for other members of the mesh. They end with the root's cancel scope. */
export function hosting(settings: Required<HostingOptions>): Extension {
  return { beforeAnnounce: offerHosting, afterJoin: async (runtime) => await openHosting(runtime, settings) }
}

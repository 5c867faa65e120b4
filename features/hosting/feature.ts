import * as option from '../../node/input/option-types.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { type HostingOptions, hostingSettings } from './hosting-options.ts'

export interface HostingFeatureOptions {
  /**
   * Lets other members start actors here with the `on` option of `startActor`; default false. They run as child
   * processes with this user's rights, from modules that are installed here. An object sets the module directory and
   * limits.
   */
  readonly allowSpawn?: boolean | HostingOptions
}

/** Starts actors for other members of the mesh. They end with the root's cancel scope. */
export const hosting: Feature<HostingFeatureOptions, { readonly hosting?: Required<HostingOptions> | undefined }> = {
  options: { allowSpawn: option.checkedBy(hostingSettings) },
  configure({ allowSpawn }, root) {
    if (allowSpawn) root.refuseInGuest('allowSpawn')
    return { hosting: hostingSettings(allowSpawn) }
  },
  async start({ hosting: settings }) {
    if (settings === undefined) return undefined
    const { offerHosting, openHosting } = await import('./hosting.ts')
    return { beforeAnnounce: offerHosting, afterJoin: async (runtime) => await openHosting(runtime, settings) }
  },
}

import * as option from '../../node/input/option-types.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { chaosBuiltins, type ChaosSettings, injectorOf, injectors } from './chaos-builtins.ts'

export interface ChaosFeatureOptions {
  /**
   * Lets members inject faults; default false. `greenroom chaos` and `runChaos` may then kill, freeze, cut off and slow
   * this root and its descendants on this machine. A freeze or kill of the root hits its whole process.
   */
  readonly allowChaos?: boolean
}

/** Injects faults into running actors. */
export const chaos: Feature<ChaosFeatureOptions, ChaosSettings> = {
  options: { allowChaos: option.flag },
  inherit: ({ allowChaos }, runtime) => ({ allowChaos, linkRule: injectors.of(runtime)?.linkRule }),
  builtins: chaosBuiltins,
  start: ({ linkRule }) =>
    linkRule && { afterSync: async (runtime) => await (await injectorOf(runtime)).apply(linkRule) },
}

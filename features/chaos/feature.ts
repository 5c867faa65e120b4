// Every actor loads this file, so it imports only the types of the implementation.
import { GreenroomError } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { type Feature, settingsOf } from '../../nursery/runtime/feature.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import { serve, serveWith } from '../../rpc/functions/define-builtin.ts'
import { CHAOS_FAULT, CHAOS_LINKS, CHAOS_STATUS } from './builtins.ts'
import type { FaultInjector } from './fault-injector.ts'
import type { LinkRule } from './fault.ts'

export interface ChaosFeatureOptions {
  /**
   * Lets members inject faults. `greenroom chaos` and `runChaos` may then kill, freeze, cut off and slow this root and
   * its descendants on this machine. A freeze or kill of the root hits its whole process. Default: false.
   */
  readonly allowChaos?: boolean
}

/** A root's settings come from its options, and a child's from `inherit`. */
interface ChaosSettings {
  /** Whether members may inject faults into this actor. */
  readonly allowChaos?: boolean | undefined
  /** The partition or delay that was in force when the parent started this actor. */
  readonly linkRule?: LinkRule | undefined
}

const injectors = new LazyState<FaultInjector>(async () => (await import('./fault-injector.ts')).FaultInjector)

/** Injects faults into running actors. */
export const chaos: Feature<ChaosFeatureOptions, ChaosSettings> = {
  options: { allowChaos: option.boolean },
  inherit: ({ allowChaos }, runtime) => ({ allowChaos, linkRule: injectors.of(runtime)?.linkRule }),
  builtins: [
    serve(CHAOS_STATUS, allowsChaos),
    serveWith(injectorOf, CHAOS_FAULT, (injector, ...call) => injector.inject(...call)),
    serveWith(injectorOf, CHAOS_LINKS, (injector, ...call) => injector.disturbLinks(...call)),
  ],
  start({ linkRule }) {
    if (linkRule === undefined) return undefined
    return {
      async afterSync(runtime) {
        const injector = await injectorOf(runtime)
        await injector.apply(linkRule)
      },
    }
  },
}

function allowsChaos(runtime: ActorRuntime): boolean {
  return settingsOf(runtime, chaos).allowChaos === true
}

/** Loads the code at an actor's first fault. @throws GreenroomError `CHAOS_NOT_ALLOWED` */
export async function injectorOf(runtime: ActorRuntime): Promise<FaultInjector> {
  if (!allowsChaos(runtime))
    throw new GreenroomError(
      'CHAOS_NOT_ALLOWED',
      `${runtime.self.name} takes no faults: start its root with allowChaos: true or --allow-chaos`,
    )
  return await injectors.load(runtime)
}

import { GreenroomError } from '../../node/errors/errors.ts'
import { serve, serveWith, type ServedBuiltin } from '../../rpc/functions/define-builtin.ts'
import { CHAOS_FAULT, CHAOS_LINKS, CHAOS_STATUS } from './builtins.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { FaultInjector } from './fault-injector.ts'
import type { LinkRule } from './fault.ts'
import { LazyState, settingsOf } from '../../nursery/runtime/feature.ts'

export interface ChaosSettings {
  /** Whether members may inject faults into this actor. */
  readonly allowChaos?: boolean | undefined
  /** The partition or delay that was in force when the parent started this actor. */
  readonly linkRule?: LinkRule | undefined
}

export const injectors = new LazyState<FaultInjector>(async () => (await import('./fault-injector.ts')).FaultInjector)

export const chaosBuiltins: readonly ServedBuiltin<ActorRuntime>[] = [
  serve(CHAOS_STATUS, (runtime) => settingsOf<ChaosSettings>(runtime).allowChaos === true),
  serveWith(injectorOf, CHAOS_FAULT, (injector, ...call) => injector.inject(...call)),
  serveWith(injectorOf, CHAOS_LINKS, (injector, ...call) => injector.disturbLinks(...call)),
]

/** Loads the code at an actor's first fault. @throws GreenroomError `CHAOS_NOT_ALLOWED` */
export async function injectorOf(runtime: ActorRuntime): Promise<FaultInjector> {
  if (settingsOf<ChaosSettings>(runtime).allowChaos !== true)
    throw new GreenroomError(
      'CHAOS_NOT_ALLOWED',
      `${runtime.self.name} takes no faults: start its root with allowChaos: true or --allow-chaos`,
    )
  return await injectors.load(runtime)
}

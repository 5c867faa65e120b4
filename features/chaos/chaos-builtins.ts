import { GreenroomError } from '../../node/errors/errors.ts'
import type { BuiltinTable } from '../../rpc/functions/builtins.ts'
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

/** The built-in functions that inject faults. */
export function chaosBuiltins(runtime: ActorRuntime): Pick<BuiltinTable, 'chaosStatus' | 'chaosFault' | 'chaosLinks'> {
  return {
    chaosStatus: () => settingsOf<ChaosSettings>(runtime).allowChaos === true,
    chaosFault: async (peer, ...args) => await (await injectorOf(runtime)).inject(peer, args),
    chaosLinks: async (peer, ...args) => await (await injectorOf(runtime)).disturbLinks(peer, args),
  }
}

/** Loads the code at an actor's first fault. @throws GreenroomError `CHAOS_NOT_ALLOWED` */
export async function injectorOf(runtime: ActorRuntime): Promise<FaultInjector> {
  if (settingsOf<ChaosSettings>(runtime).allowChaos !== true)
    throw new GreenroomError(
      'CHAOS_NOT_ALLOWED',
      `${runtime.self.name} takes no faults: start its root with allowChaos: true or --allow-chaos`,
    )
  return await injectors.load(runtime)
}

import { GreenroomError } from '../../node/errors/errors.ts'
import type { BuiltinTable } from '../../rpc/functions/builtins.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { FaultInjector } from './fault-injector.ts'
import type { LinkRule } from './fault.ts'

const injectors = new WeakMap<ActorRuntime, FaultInjector>()

/** The built-in functions that inject faults. */
export function chaosBuiltins(runtime: ActorRuntime): Pick<BuiltinTable, 'chaosStatus' | 'chaosFault' | 'chaosLinks'> {
  return {
    chaosStatus: () => runtime.options.allowChaos === true,
    chaosFault: async (peer, ...args) => await (await injectorOf(runtime)).inject(peer, args),
    chaosLinks: async (peer, ...args) => await (await injectorOf(runtime)).disturbLinks(peer, args),
  }
}

/** Loads the code at an actor's first fault. @throws GreenroomError `CHAOS_NOT_ALLOWED` */
export async function injectorOf(runtime: ActorRuntime): Promise<FaultInjector> {
  if (runtime.options.allowChaos !== true)
    throw new GreenroomError(
      'CHAOS_NOT_ALLOWED',
      `${runtime.self.name} takes no faults: start its root with allowChaos: true or --allow-chaos`,
    )
  const loaded = await import('./fault-injector.ts')
  if (!injectors.has(runtime)) injectors.set(runtime, new loaded.FaultInjector(runtime))
  return injectors.get(runtime)!
}

/** The partition or delay in force, which a new child must apply before it serves calls. */
export function linkRuleOf(runtime: ActorRuntime): LinkRule | undefined {
  return injectors.get(runtime)?.linkRule
}

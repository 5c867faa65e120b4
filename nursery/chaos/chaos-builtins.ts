import { GreenroomError } from '../../node/errors/errors.ts'
import type { BuiltinTable } from '../../rpc/functions/builtins.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import type { FaultInjector } from './fault-injector.ts'

/** The built-in functions that inject faults. Their code loads at the first fault, and only if the root allows chaos. */
export function chaosBuiltins(runtime: ActorRuntime): Pick<BuiltinTable, 'chaosStatus' | 'chaosFault' | 'chaosLinks'> {
  const isAllowed = runtime.options.allowChaos === true
  let injector: Promise<FaultInjector> | undefined
  const open = async (): Promise<FaultInjector> => {
    if (!isAllowed)
      throw new GreenroomError(
        'CHAOS_NOT_ALLOWED',
        `${runtime.self.name} takes no faults: start its root with allowChaos: true or --allow-chaos`,
      )
    return await (injector ??= import('./fault-injector.ts').then((loaded) => new loaded.FaultInjector(runtime)))
  }
  return {
    chaosStatus: () => isAllowed,
    chaosFault: async (peer, ...args) => await (await open()).inject(peer, args),
    chaosLinks: async (peer, ...args) => await (await open()).disturbLinks(peer, args),
  }
}

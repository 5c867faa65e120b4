import { targetOf } from '../../discovery/records/actor-info.ts'
import { Cancelled, describeError } from '../../node/errors/errors.ts'
import { areaLog } from '../../node/actor/log.ts'
import { builtinId } from '../../rpc/functions/builtins.ts'
import type { ActorRuntime } from './actor-runtime.ts'
import { atMost } from './teardown.ts'

/** Milliseconds that whoever has asked an actor to end waits for a way to its parent, at most. */
const REACH_PARENT_MS = 200

/**
 * Has actors that do not acknowledge a cancel of this one ended by their ladders: by this actor when it has started them, else by
 * the one that has, which is told. A busy actor cannot tell its parent itself that it was asked to end.
 */
export function endTheDeaf({ rpc, children, discovery, actor, scope }: ActorRuntime): void {
  const tellParent = async (id: string, why: string): Promise<void> => {
    const { registry } = discovery.state
    const record = registry.get(registry.get(id)?.parent ?? '')
    // nobody sees the process of a root
    if (record === undefined) return
    const parent = targetOf(record)
    // who has asked may end next, and what is not sent by then is lost
    await atMost(REACH_PARENT_MS, rpc.reach(parent))
    rpc.portal(parent).call(builtinId('endChild'), id, false, why, actor.name).catch(unended)
  }
  // it has ended by itself meanwhile, as a rule
  const unended = (error: unknown): void => areaLog('nursery').debug(`a deaf actor: ${describeError(error)}`)
  rpc.onUnheardCancel(async ({ id }, why) => {
    const child = children.find(id)
    if (child === undefined) await scope.run(tellParent, id, why).catch(unended)
    else void child.end(new Cancelled(actor.name, why))
  })
}

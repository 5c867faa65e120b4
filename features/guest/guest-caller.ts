import type { ActorStats } from '../../node/actor/actor-stats.ts'
import { ActorDied } from '../../node/errors/errors.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { Caller } from '../../rpc/caller/caller.ts'
import type { Lane } from '../../rpc/caller/lane.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { GATEWAY_FUNCTIONS, isRefusal, routed, unwrapFailuresOf } from '../../rpc/guest/guest-protocol.ts'
import type { FunctionDescription } from '../../rpc/wire/protocol.ts'
import type { Wire } from '../../rpc/wire/wire.ts'

/** Returns a caller class that reaches every actor through one lane to a gateway. */
export function callerThrough(gateway: Target): typeof Caller {
  const unwrap = unwrapFailuresOf(gateway.id)

  return class GuestCaller extends Caller {
    #last = { id: '', functionId: '', routed: '' }

    constructor(...args: ConstructorParameters<typeof Caller>) {
      super(...args)
      this.lanes.onTooOld = undefined
    }

    /** Frames are written faster when successive calls share one string. */
    override wireId({ id }: Target, functionId: string): string {
      if (id === gateway.id) return functionId
      if (this.#last.id !== id || this.#last.functionId !== functionId)
        this.#last = { id, functionId, routed: routed(functionId, { id }) }
      return this.#last.routed
    }

    override laneNow(): Lane {
      const lane = super.laneNow(gateway)!
      lane.mapFailure = unwrap
      return lane
    }

    override async laneTo(_target: Target, scope: CancelScope): Promise<Lane> {
      const lane = await super.laneTo(gateway, scope)
      lane.mapFailure = unwrap
      return lane
    }

    override async openWire(_target: Target, protocol: string, scope?: CancelScope): Promise<Wire> {
      try {
        return await super.openWire(gateway, protocol, scope)
      } catch (error) {
        throw error instanceof ActorDied && isRefusal(error.cause) ? error.cause : error
      }
    }

    override async reach(target: Target): Promise<void> {
      if (target.id === gateway.id) return await super.reach(gateway)
      await this.call(target, GATEWAY_FUNCTIONS.reach, [], currentScope())
    }

    override async describe(target: Target): Promise<FunctionDescription[]> {
      return (await this.call(target, GATEWAY_FUNCTIONS.describe, [], currentScope())) as FunctionDescription[]
    }

    override async stats(target: Target): Promise<ActorStats> {
      return (await this.call(target, GATEWAY_FUNCTIONS.stats, [], currentScope())) as ActorStats
    }

    override async cancelActor(target: Target, _ackMs: number, reason?: string): Promise<void> {
      await this.call(target, GATEWAY_FUNCTIONS.cancelActor, [reason], currentScope())
    }
  }
}

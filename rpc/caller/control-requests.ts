import type { ActorStats } from '../../node/actor/actor-stats.ts'
import type { Cancelled } from '../../node/errors/errors.ts'
import type { Lane } from './lane.ts'
import type { PendingCall } from './pending-call.ts'
import { CANCEL_ACTOR, DESCRIBE, type FunctionDescription, MAX_WORDS, STATS } from '../wire/protocol.ts'

/** Asks a whole actor to end; the outcome is its acknowledgement. */
export function cancelActor(lane: Lane, { by, why }: Cancelled): PendingCall {
  return lane.ask('CANCEL_ACTOR', (id) => [CANCEL_ACTOR, id, by.slice(0, MAX_WORDS), why.slice(0, MAX_WORDS)])
}

/** Lists the functions that an actor serves. */
export async function describeActor(lane: Lane): Promise<FunctionDescription[]> {
  return (await lane.ask('DESCRIBE', (id) => [DESCRIBE, id]).outcome) as FunctionDescription[]
}

export async function readStats(lane: Lane): Promise<ActorStats> {
  return (await lane.ask('STATS', (id) => [STATS, id]).outcome) as ActorStats
}

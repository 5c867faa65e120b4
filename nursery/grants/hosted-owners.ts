import type { ActorProcess } from '../process/actor-process.ts'

/** The peer id of each hosted actor's owner. At its host, the actor has the rights of its owner. */
export const hostedOwners = new WeakMap<ActorProcess, string>()

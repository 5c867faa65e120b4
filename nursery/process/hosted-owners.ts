import type { ActorProcess } from './actor-process.ts'

/** The peer id of each hosted actor's owner. At its hosting root, the actor has the rights of its owner. */
export const hostedOwners = new WeakMap<ActorProcess, string>()

/**
 * Hosted actors that require grants although their hosting root does not. The hosting root cannot tell who has a right
 * to them, so it shows nothing of their calls or variables.
 */
export const guardedOnOpenHost = new WeakSet<object>()

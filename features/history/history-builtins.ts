import { GreenroomError, RemoteActorError } from '../../node/errors/errors.ts'
import type { BuiltinTable } from '../../rpc/functions/builtins.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'

export type HistoryBuiltins = Pick<BuiltinTable, 'historyList' | 'historyRead' | 'historyBytes' | 'historyCopy'>

/** A root that keeps a history puts its implementations here. */
export const historyServers = new WeakMap<ActorRuntime, HistoryBuiltins>()

/** The built-in functions of the history. Reads throw `NO_HISTORY` except in a root that keeps one. */
export function historyBuiltins(runtime: ActorRuntime): HistoryBuiltins {
  const refuse = (): never => {
    throw new GreenroomError('NO_HISTORY', `${runtime.self.name} is not a root with the option history: true`)
  }
  return (
    historyServers.get(runtime) ?? {
      historyList: refuse,
      historyRead: refuse,
      historyBytes: refuse,
      // Every new root is asked, and an error would show as a failed call in the sender's figures.
      historyCopy: () => null,
    }
  )
}

/** Whether a call failed because the root has history off, or runs a release without it. */
export function keepsNoHistory(error: unknown): boolean {
  const refusal = error instanceof RemoteActorError ? error.cause : error
  return refusal instanceof GreenroomError && (refusal.code === 'NO_HISTORY' || refusal.code === 'NOT_EXPOSED')
}

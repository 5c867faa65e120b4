import { GreenroomError, RemoteActorError } from '../../node/errors/errors.ts'
import { serve, serveWith, type ServedBuiltin } from '../../rpc/functions/define-builtin.ts'
import { HISTORY_BYTES, HISTORY_COPY, HISTORY_LIST, HISTORY_READ } from './builtins.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { HistoryServer } from './serve-history.ts'

/** A root that keeps a history puts its server here. */
export const historyServers = new WeakMap<ActorRuntime, HistoryServer>()

export const historyBuiltins: readonly ServedBuiltin<ActorRuntime>[] = [
  serveWith(serverOf, HISTORY_LIST, (server, _peer, filter) => server.list(filter)),
  serveWith(serverOf, HISTORY_READ, (server, _peer, segment, filter, start) => server.read(segment, filter, start)),
  serveWith(serverOf, HISTORY_BYTES, (server, _peer, segment) => server.bytes(segment)),
  // Every new root is asked, and an error would show as a failed call in the sender's figures.
  serve(HISTORY_COPY, (runtime, _peer, ...copy) => historyServers.get(runtime)?.copy(...copy) ?? null),
]

function serverOf(runtime: ActorRuntime): HistoryServer {
  const server = historyServers.get(runtime)
  if (server !== undefined) return server
  throw new GreenroomError('NO_HISTORY', `${runtime.self.name} is not a root with the option history: true`)
}

/** Whether a call failed because the root has history off, or runs a release without it. */
export function keepsNoHistory(error: unknown): boolean {
  const refusal = error instanceof RemoteActorError ? error.cause : error
  return refusal instanceof GreenroomError && (refusal.code === 'NO_HISTORY' || refusal.code === 'NOT_EXPOSED')
}

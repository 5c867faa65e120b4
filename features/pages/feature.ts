import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import { serve } from '../../rpc/functions/define-builtin.ts'
import { END_SESSIONS } from './builtins.ts'

/** The group of the actors that accept pages. */
export const PAGES_GROUP = 'greenroom:pages'

/** One for each call of `acceptPages`. */
export const pageGateways: RuntimeState<Set<{ endSessions(user: string): number }>> = new RuntimeState()

/** Accepts the pages of logged-in users on a service's own HTTP server. */
export const pages: Feature = { builtins: [serve(END_SESSIONS, endSessionsHere)] }

function endSessionsHere(runtime: ActorRuntime, _peer: string, user: string): number {
  let count = 0
  for (const gateway of pageGateways.of(runtime) ?? []) count += gateway.endSessions(user)
  return count
}

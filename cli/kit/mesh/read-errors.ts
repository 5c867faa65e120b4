import type { Portal } from '../../../index.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { ERRORS, type RecentError } from '../../../nursery/events/builtins.ts'
import { isNotGranted } from '../../../rpc/access/decide.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import { describeFailure } from '../command-error.ts'
import type { ActorStats } from '../../../node/actor/actor-stats.ts'

/** An actor's latest errors, the newest first, or why they are not known. */
export interface ErrorsView {
  readonly recent: readonly RecentError[]
  readonly missing: string | null
}

/** Asks only an actor that has failed a call. @throws only if the caller is cancelled */
export async function readErrors(portal: Portal, stats: ActorStats): Promise<ErrorsView> {
  if (stats.served.failed === 0) return { recent: [], missing: null }
  try {
    return { recent: await ask(portal, ERRORS), missing: null }
  } catch (error) {
    currentScope().throwIfCancelled()
    if (isNotGranted(error)) return { recent: [], missing: "reading its errors needs the right 'logs'" }
    return { recent: [], missing: describeFailure(error) }
  }
}

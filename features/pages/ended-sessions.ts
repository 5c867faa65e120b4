import { targetOf } from '../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import { areaLog } from '../../node/actor/log.ts'
import { setNewest } from '../../node/async/bounded.ts'
import { ActorDied, GreenroomError, showActor } from '../../node/errors/errors.ts'
import { CancelScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { allValues, type Answer, askAll, type Unanswered, unanswered } from '../../nursery/inspect/ask-all.ts'
import { END_SESSIONS } from './builtins.ts'
import { PAGES_GROUP } from './feature.ts'

/** How long `endSessions` waits for each instance. @limit Internal */
const END_SESSIONS_MS = 5_000
/**
 * An actor remembers this many users whose sessions it has ended. It ends their sessions again at an instance that was
 * lost and returns.
 * @limit Internal
 */
const ENDED_USERS = 10_000

interface Request {
  readonly instance: Target
  readonly user: string
}

/** Ends sessions at the instances that this actor knows, and later at those that were declared dead but still ran. */
export class EndedSessions {
  readonly #runtime: ActorRuntime
  /** Epoch milliseconds by user, oldest first. */
  readonly #endedAt = new Map<string, number>()

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
    runtime.atEnd(
      runtime.discovery.onEvent((event) => {
        if (event.type !== 'up' || event.record.meta.groups?.includes(PAGES_GROUP) !== true) return
        void outsideScopes(() => this.#catchUp(event.record))
      }),
    )
  }

  /** Returns the number of disconnected pages. @throws GreenroomError `SESSIONS_NOT_ENDED` */
  async end(user: string): Promise<number> {
    this.#remember(user)
    const instances = this.#runtime.discovery.directory.members(PAGES_GROUP).map(targetOf)
    const answers = await this.#ask(instances.map((instance) => ({ instance, user })))
    const failures = unanswered(answers).map(describeFailure)
    if (failures.length > 0)
      throw new GreenroomError(
        'SESSIONS_NOT_ENDED',
        `the user's pages may still be connected: call endSessions again. ${failures.join('. ')}`,
      )
    return allValues(answers).reduce((sum, count) => sum + count, 0)
  }

  #remember(user: string): void {
    setNewest(this.#endedAt, user, Date.now(), ENDED_USERS)
  }

  /** Ends the remembered sessions at an instance that has appeared. A repeat only makes a page authenticate again. */
  async #catchUp(record: ActorRecord): Promise<void> {
    const instance = targetOf(record)
    // `inc` is the instance's start time. It cannot have a session that was ended before then.
    const missed = [...this.#endedAt].filter(([, endedAt]) => endedAt >= record.inc)
    const failures = unanswered(await this.#ask(missed.map(([user]) => ({ instance, user }))))
    if (failures.length === 0 || this.#runtime.scope.cancelled) return
    areaLog('pages').warn(
      `an instance has returned, and may still have the ended sessions of ${failures.length} users. ${describeFailure(failures[0]!)}`,
    )
  }

  /** Ignores the caller's cancel: ending a user's sessions cancels that user's calls, which may include this one. */
  async #ask(requests: readonly Request[]): Promise<Answer<Request, number>[]> {
    const { rpc, scope } = this.#runtime
    const send = async ({ instance, user }: Request): Promise<number> =>
      await ask(rpc.portal(instance), END_SESSIONS, user)
    return await CancelScope.beside(scope).run(() => askAll(requests, send, END_SESSIONS_MS))
  }
}

function describeFailure({ actor: { instance }, error, silent }: Unanswered<Request>): string {
  return `${showActor(instance)}: ${error instanceof ActorDied ? 'it was lost before it answered' : silent}`
}

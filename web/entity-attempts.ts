import { type ActorRef, GreenroomError } from '../node/errors/errors.ts'
import { CancelScope } from '../node/scopes/cancel-scope.ts'
import { sleep } from '../node/scopes/timeouts.ts'
import { isReplicaLost, pagePauseMs } from '../durable/routing/retry-policy.ts'
import type { CallScope } from '../rpc/caller/call-scope.ts'
import type { Directory } from './directory.ts'
import { PagePortal } from './portal.ts'
import { afterError, afterProgress, type Failure, FIRST_ATTEMPT, type RetryState } from './retry-state.ts'
import type { Session } from './session.ts'
import type { WebPortal } from './types.ts'

/** One attempt of a request. A stream calls `onProgress` for each value. */
type Attempt<T> = (portal: WebPortal, onProgress: () => void) => Promise<T>
type Outcome<T> = { readonly value: T } | Failure

/** Repeats a page's requests to one kind of entity. */
export class EntityAttempts {
  readonly #session: Session
  readonly #directory: Directory
  readonly #kind: string

  constructor(session: Session, directory: Directory, kind: string) {
    this.#session = session
    this.#directory = directory
    this.#kind = kind
  }

  /** Repeats a user's request at the gateway, and an invited page's at any member. */
  async request<T>(functionId: string, scope: CallScope, attempt: Attempt<T>): Promise<T> {
    if (this.#session.welcome.user === undefined) return await this.#atMembers(functionId, scope, attempt)
    const gateway = this.#portalOf(undefined, scope)
    return await this.atGateway(scope, (onProgress) => attempt(gateway, onProgress))
  }

  /** Repeats a request for which the gateway chooses the member. */
  async atGateway<T>(scope: CallScope, attempt: (onProgress: () => void) => Promise<T>): Promise<T> {
    return await repeat<T>(scope, async (_state, onProgress) => {
      try {
        return { value: await attempt(onProgress) }
      } catch (error) {
        return { at: 'gateway', error }
      }
    })
  }

  /** Tries members until one answers. */
  async #atMembers<T>(functionId: string, scope: CallScope, attempt: Attempt<T>): Promise<T> {
    return await repeat<T>(scope, async (state, onProgress) => {
      let member: ActorRef
      try {
        member = await this.#chooseMember(functionId, state, scope)
      } catch (error) {
        this.#directory.forget(this.#kind, undefined)
        return { at: 'directory', error }
      }
      try {
        return { value: await this.#whileAnswering(member, scope, (portal) => attempt(portal, onProgress)) }
      } catch (error) {
        // A timeout may mean a frozen member.
        if (isReplicaLost(error) || scope.cancelled) this.#directory.forget(this.#kind, member)
        return { at: 'member', error, peerId: member.id }
      }
    })
  }

  /** Returns a member that has not refused the function. @throws a refusal if all have, or GreenroomError `NO_MEMBER` */
  async #chooseMember(functionId: string, { refusals }: RetryState, scope: CallScope): Promise<ActorRef> {
    const members = await this.#directory.members(this.#kind, scope)
    const member = members.find(({ id }) => !refusals.has(id))
    if (member !== undefined) return member
    if (members[0] !== undefined) throw refusals.get(members[0].id)
    // A missing right hides the members too.
    await this.#checkRight(functionId, scope)
    throw new GreenroomError('NO_MEMBER', `no actor serves the entity '${this.#kind}': start one that has it`)
  }

  /** Throws the gateway's refusal if the page may not call a function. */
  async #checkRight(functionId: string, scope: CallScope): Promise<void> {
    try {
      await this.#portalOf({ name: this.#kind, id: '' }, scope).call(functionId)
    } catch (error) {
      // The gateway checks the right first, and then finds no such actor.
      if (!isReplicaLost(error)) throw error
    }
  }

  /** Settles like `work`, or cancels it and throws ActorDied if the member falls silent. */
  async #whileAnswering<T>(member: ActorRef, parent: CancelScope, work: (member: WebPortal) => Promise<T>): Promise<T> {
    const scope = new CancelScope(parent)
    try {
      return await Promise.race([
        work(this.#portalOf(member, scope)),
        this.#directory.untilSilent(this.#kind, member, scope),
      ])
    } finally {
      scope.cancel('the attempt has ended')
      scope.close()
    }
  }

  #portalOf(actor: ActorRef | undefined, { signal }: CancelScope): WebPortal {
    return new PagePortal(this.#session, actor, { signals: [signal] })
  }
}

/** Makes attempts until one succeeds, the scope is cancelled, or an error is final. */
async function repeat<T>(
  scope: CallScope,
  attempt: (state: RetryState, onProgress: () => void) => Promise<Outcome<T>>,
): Promise<T> {
  let state = FIRST_ATTEMPT
  const onProgress = (): void => {
    state = afterProgress(state)
  }
  for (;;) {
    const outcome = await attempt(state, onProgress)
    if ('value' in outcome) return outcome.value
    scope.throwIfCancelled()
    const next = afterError(state, outcome, performance.now())
    if (next === undefined) throw outcome.error
    await scope.run(sleep, pagePauseMs(next.pauses))
    state = { ...next, pauses: next.pauses + 1 }
  }
}

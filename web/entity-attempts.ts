import { type ActorRef, GreenroomError, LimitExceeded, NotExposed, RemoteActorError } from '../node/errors/errors.ts'
import { CancelScope } from '../node/scopes/cancel-scope.ts'
import { sleep } from '../node/scopes/timeouts.ts'
import { isReplicaLost, PAGE_REPLICA_WAIT_MS, pagePauseMs } from '../durable/routing/retry-policy.ts'
import type { CallScope } from '../rpc/caller/call-scope.ts'
import { refusesFunction, wasRefused } from '../rpc/caller/refusals.ts'
import type { Directory } from './directory.ts'
import { PagePortal } from './portal.ts'
import type { Session } from './session.ts'
import type { WebPortal } from './types.ts'

/** A rollout or an operator can end these. */
const FAULTS_OF_THE_STORE: ReadonlySet<unknown> = new Set(['STORE_FAILED', 'STORE_MISMATCH', 'STATE_TOO_NEW'])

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

  /** Repeats a request for which the gateway chooses the member. Ends like {@link atMembers}. */
  async atGateway<T>(scope: CallScope, attempt: (onProgress: () => void) => Promise<T>): Promise<T> {
    let pauses = 0
    let mayHaveRun = false
    let hasBegun = false
    let waitsUntil: number | undefined
    const onProgress = (): void => {
      pauses = 0
      mayHaveRun = true
      hasBegun = true
    }
    for (;;) {
      try {
        return await attempt(onProgress)
      } catch (error) {
        scope.throwIfCancelled()
        if (error instanceof GreenroomError && error.code === 'NO_MEMBER') {
          waitsUntil ??= performance.now() + PAGE_REPLICA_WAIT_MS
          if (!mayHaveRun && performance.now() > waitsUntil) throw error
        } else if (isReplicaLost(error) || isStoreAway(error)) mayHaveRun ||= !wasRefused(error)
        else if (!(hasBegun && mayPass(error))) throw error
      }
      await scope.run(sleep, pagePauseMs(pauses))
      pauses += 1
    }
  }

  /** Tries members until one answers. Ends with the scope, or with an error that another attempt would meet too. */
  async atMembers(
    functionId: string,
    scope: CallScope,
    attempt: (member: WebPortal, onProgress: () => void) => Promise<unknown>,
  ): Promise<unknown> {
    const refusals = new Map<string, unknown>()
    let pauses = 0
    let mayHaveRun = false
    let waitsUntil: number | undefined
    const onProgress = (): void => {
      pauses = 0
    }
    for (;;) {
      let member: ActorRef | undefined
      try {
        const members = await this.#directory.members(this.#kind, scope)
        member = members.find(({ id }) => !refusals.has(id))
        if (member !== undefined)
          return await this.#whileAnswering(member, scope, (portal) => attempt(portal, onProgress))
        if (members[0] !== undefined) throw refusals.get(members[0].id)
        waitsUntil ??= performance.now() + PAGE_REPLICA_WAIT_MS
        // NO_MEMBER says that the call has not run.
        if (!mayHaveRun && performance.now() > waitsUntil)
          throw new GreenroomError('NO_MEMBER', `no actor serves the entity '${this.#kind}': start one that has it`)
        // A missing right hides the members too. The gateway checks the right first, and then finds no such actor.
        await this.#portalOf({ name: this.#kind, id: '' }, scope).call(functionId)
      } catch (error) {
        // Also after a timeout, which may mean a frozen member.
        if (isReplicaLost(error) || scope.cancelled || member === undefined) this.#directory.forget(this.#kind, member)
        scope.throwIfCancelled()
        // During a deploy, only some members have a new function.
        if (member !== undefined && (refusesFunction(error) || error instanceof NotExposed))
          refusals.set(member.id, error)
        else if (!isReplicaLost(error)) throw error
        mayHaveRun ||= member !== undefined && !wasRefused(error)
      }
      const ms = pagePauseMs(pauses)
      pauses += 1
      await scope.run(sleep, ms)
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

  #portalOf(actor: ActorRef, { signal }: CancelScope): WebPortal {
    return new PagePortal(this.#session, actor, { signals: [signal] })
  }
}

function isStoreAway(error: unknown): boolean {
  const cause = causeOf(error)
  return cause?.code === 'STORE_FAILED' && 'isTransient' in cause && cause.isTransient === true
}

/** Whether a watch that has worked may work again. */
function mayPass(error: unknown): boolean {
  // After a reconnect, the lost connection's watches count until the gateway notices.
  return error instanceof LimitExceeded || FAULTS_OF_THE_STORE.has(causeOf(error)?.code)
}

function causeOf(error: unknown): GreenroomError | undefined {
  return error instanceof RemoteActorError && error.cause instanceof GreenroomError ? error.cause : undefined
}

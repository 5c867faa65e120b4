import type { CancelScope } from '../node/scopes/cancel-scope.ts'
import { consistsOf, isReason } from '../node/scopes/cancellation-errors.ts'
import {
  ActorDied,
  Cancelled,
  describeError,
  InvalidArgument,
  LimitExceeded,
  RemoteActorError,
  TooManyRestarts,
} from '../node/errors/errors.ts'
import { type Failure, failureTree } from './failure-tree.ts'

/**
 * Ends that one nursery waits for at a time: a task has one, an actor three (its process, its record, its main task).
 */
export const MAX_CHILDREN = 30_000

/** Whom one nursery waits for, and what went wrong: the first failure cancels everything else. */
export class Family {
  readonly #actor: string
  readonly #scope: CancelScope
  readonly #children = new Set<Promise<unknown>>()
  readonly #failures: Failure[] = []
  /** Those of them that are no objects and that somebody has waited for, whose failure they may become. */
  readonly #told = new Set<unknown>()
  /** Ids of actors that have ended since, and because of, the nursery's cancel. */
  readonly #endedHere = new Set<string>()
  readonly #endedFor: (id: string) => Cancelled | undefined
  #open = true

  /**
   * @param scope the nursery's
   * @param endedFor why a child of this actor that may still be there was asked to end, if it was
   */
  constructor(actor: string, scope: CancelScope, endedFor = (_id: string): Cancelled | undefined => undefined) {
    this.#actor = actor
    this.#scope = scope
    this.#endedFor = endedFor
  }

  /** @throws Cancelled, InvalidArgument or LimitExceeded when no child can be started */
  assertOpen(): void {
    this.#scope.throwIfCancelled()
    if (!this.#open) throw new InvalidArgument('this nursery has ended: start children inside its block')
    if (this.#children.size >= MAX_CHILDREN)
      throw new LimitExceeded('MAX_CHILDREN', `a nursery waits for ${MAX_CHILDREN} ends of its children already`)
  }

  /** Puts a child in the books until it has ended; its failure is the nursery's. */
  adopt(child: Promise<unknown>, by?: string): void {
    this.#children.add(child)
    child.catch((error: unknown) => this.fail(error, by)).finally(() => this.#children.delete(child))
  }

  /** Gives a child's outcome to who waits for it: should that fail with the same, it is one failure. */
  share<T>(outcome: Promise<T>): Promise<T> {
    outcome.catch((error: unknown) => {
      if (!isObject(error) && this.#failures.some((failure) => failure.error === error)) this.#told.add(error)
    })
    return outcome
  }

  /** The first failure cancels everything else; the echoes of a cancel are no failures. */
  fail(error: unknown, by?: string): void {
    if (this.isEcho(error) || this.#failures.some((failure) => this.#isPartOf(error, failure.error))) return
    // whoever awaited the child may hear of its death before its supervisor gives up
    const part = this.#failures.findIndex((failure) => this.#isPartOf(failure.error, error))
    if (part >= 0) this.#failures[part] = { error, by }
    else this.#failures.push({ error, by })
    this.#scope.cancel(new Cancelled(this.#actor, `its nursery failed (${describeError(error)})`))
  }

  /** Whether a failure is the other one, or what a supervisor has given up for. */
  #isPartOf(error: unknown, other: unknown): boolean {
    if (other instanceof TooManyRestarts && other.cause === error) return true
    // two tasks may throw equal words or numbers, each its own
    return error === other && (isObject(error) || this.#told.has(error))
  }

  /** An actor has ended because it was asked to. */
  ended(id: string): void {
    if (this.#scope.cancelled) this.#endedHere.add(id)
  }

  /** Whether an error says nothing but that the nursery was cancelled, here or by way of actors that it has ended. */
  isEcho(error: unknown): boolean {
    const { reason } = this.#scope
    return reason !== undefined && consistsOf(error, (one) => this.#isOwnCancel(one, reason))
  }

  #isOwnCancel(error: unknown, reason: Cancelled): boolean {
    if (isReason(error, reason)) return true
    if (error instanceof ActorDied) return this.#endedHere.has(error.actor.id)
    if (!(error instanceof RemoteActorError)) return false
    const { cause } = error
    if (cause instanceof Cancelled) return cause.by === reason.by && cause.why === reason.why
    return consistsOf(cause, (one) => one instanceof ActorDied && this.#endsWithIt(one.actor.id, reason))
  }

  /** Whoever has called an actor that the cancel ends hears of its end before its process is gone. */
  #endsWithIt(id: string, reason: Cancelled): boolean {
    return this.#endedHere.has(id) || this.#endedFor(id) === reason
  }

  /** Resolves when every child has ended, those that were started meanwhile included; no others can be started then. */
  async gone(): Promise<void> {
    while (this.#children.size > 0) await Promise.allSettled(this.#children)
    this.#open = false
  }

  /** @throws the failure when there is one, an AggregateError when there are more, the first one first */
  throwFailures(): void {
    const [first, ...others] = this.#failures
    if (first === undefined) return
    if (others.length === 0) throw first.error
    throw new AggregateError(
      this.#failures.map(({ error }) => error),
      failureTree(this.#actor, this.#failures),
    )
  }
}

function isObject(value: unknown): boolean {
  return (typeof value === 'object' && value !== null) || typeof value === 'function'
}

import type { ActorStats } from './actor-stats.ts'
import type { CancelScope } from '../scopes/cancel-scope.ts'
import { GreenroomError } from '../errors/errors.ts'
import type { Log } from './log.ts'
import { PerActor } from '../scopes/per-actor.ts'

/** The actor that this code runs in. */
export interface Actor {
  readonly name: string
  /** The peer id: unique in the mesh, new at every start unless the identity is kept. */
  readonly id: string
  /** Multiaddrs that others dial, at most 8. */
  readonly addresses: readonly string[]
  /** A copy of the state that the parent passed at the start. Changes stay in this process. */
  readonly statespace: Record<string, unknown>
  /** Tags that lookups can select this actor by, sorted. */
  readonly tags: readonly string[]
  /** The groups that this actor has joined, sorted. */
  readonly groups: readonly string[]
  /** The application version, if one was given. */
  readonly version: string | undefined
  /** The Prometheus URL for this actor and its descendants, if `run` or `joinMesh` was given `metrics`. */
  readonly metricsUrl: string | undefined
  /** Where guests connect, if `run` or `joinMesh` was given `gateway`. */
  readonly gatewayAddresses?: readonly string[]
  /** Aborts when the actor is cancelled. */
  readonly signal: AbortSignal
  readonly log: Log
  /**
   * Replaces this actor's tags. Watchers receive an `updated` event: at once locally, and elsewhere as fast as they
   * would see a new actor.
   *
   * @param tags at most 32, each 1 to 128 bytes
   * @throws InvalidArgument naming the invalid tag; the tags are then unchanged
   * @example
   * ```ts
   * const { tags } = currentActor()
   * currentActor().setTags([...tags, 'draining'])
   * ```
   */
  setTags(tags: readonly string[]): void
  /** Returns this actor's counters since its start. Other actors read them with `portal.stats()`. */
  stats(): ActorStats
  /**
   * Registers a clean-up handler. It runs when the actor ends normally, is cancelled, fails in its main task or, in a
   * child, has an uncaught error. It does not run after a kill or `process.exit()`.
   *
   * Handlers run in reverse order of registration, after the actor's tasks have ended. Together they have the rest of
   * the 10 s of an orderly end, or else of the actor's `graceMs`, which is 1,000 ms in a root. If they are cut off or one
   * throws, the actor's nursery, `run()` or `leave()` fails. The others still run after a throw.
   *
   * If a handler hangs, the remaining handlers start when nine tenths of their common time have passed.
   *
   * @param release runs shielded from the actor's cancellation, so it can call other actors through existing portals
   * @returns a function that unregisters the handler
   * @throws LimitExceeded when 1,000 handlers are already registered
   * @throws InvalidArgument when the handlers have already begun to run
   * @example
   * ```ts
   * const resources = new AsyncDisposableStack()
   * currentActor().onExit(() => resources.disposeAsync())
   * ```
   */
  onExit(release: () => unknown): () => void
}

const actors = /* @__PURE__ */ new PerActor<Actor>()

/**
 * Returns the actor that the calling code runs in.
 *
 * @throws GreenroomError `NO_ACTOR` when neither `run` nor `joinMesh` is active in this process
 * @example
 * ```ts
 * const line = `Hi my name is ${currentActor().name}`
 * ```
 */
export function currentActor(): Actor {
  return actors.require()
}

/** The actor that owns a scope, by default the current one. */
export function actorOf(scope?: CancelScope): Actor | undefined {
  return actors.of(scope)
}

/**
 * Sets the current actor. Returns a function that unsets it.
 *
 * @param scope the actor's top scope
 * @throws GreenroomError `ALREADY_RUNNING` when the process already runs an actor
 */
export function becomeActor(actor: Actor, scope: CancelScope): () => void {
  const current = actors.of(scope)
  if (current !== undefined)
    throw new GreenroomError(
      'ALREADY_RUNNING',
      `this process already is the actor '${current.name}': wait for that run() to end, or leave() the mesh first. In a module that actors import, guard run() with 'if (import.meta.main)'. In one that a development server reloads, write 'await (globalThis.joining ??= joinMesh(…))'`,
    )
  return actors.set(actor, scope)
}

import { Cancelled } from '../node/errors/errors.ts'
import type { Portal } from '../rpc/caller/portal.ts'
import type { Rpc } from '../rpc/rpc.ts'
import type { ActorRuntime } from '../nursery/runtime/actor-runtime.ts'
import { asCrash } from '../nursery/runtime/crash.ts'

/** A root in a test mesh, with its own libp2p node, scopes and registry. */
export interface TestActor {
  readonly name: string
  /** Its peer id. */
  readonly id: string
  /** The portal through which the test calls this actor. Members cannot call a guest, so a guest calls itself. */
  readonly portal: Portal
  /**
   * Runs a function as this actor. Inside it, `currentActor`, look-ups, claims and nurseries belong to this actor.
   *
   * @throws whatever the function throws
   * @throws Cancelled when the actor leaves or dies in the meantime
   * @example
   * ```ts
   * await donny.act(async () => (await waitForActor('gretchen')).run(hi))
   * ```
   */
  act<T>(body: () => T | Promise<T>): Promise<T>
  /**
   * Ends the actor in order, as `leave()` of `joinMesh` does. Resolves when
   * all roots have seen it leave.
   */
  leave(): Promise<void>
  /** Simulates a crash: the actor's connections break without notice. Resolves when all roots have detected it. */
  die(): Promise<void>
}

/** A test actor that also exposes its runtime to the test mesh. */
export class LiveActor implements TestActor {
  readonly name: string
  readonly id: string
  readonly portal: Portal
  readonly runtime: ActorRuntime
  readonly #onEnd: (actor: LiveActor) => Promise<void>

  /**
   * @param caller makes the calls of `portal`
   * @param onEnd resolves when the other roots know that this one is gone
   */
  constructor(runtime: ActorRuntime, caller: Rpc, onEnd: (actor: LiveActor) => Promise<void>) {
    this.runtime = runtime
    this.name = runtime.self.name
    this.id = runtime.self.id
    this.portal = caller.portal(runtime.self)
    this.#onEnd = onEnd
    trackActor(runtime)
  }

  async act<T>(body: () => T | Promise<T>): Promise<T> {
    const { scope } = this.runtime
    scope.throwIfCancelled()
    return await scope.run(async () => await body())
  }

  async leave(): Promise<void> {
    const { drain } = this.runtime
    const reason = new Cancelled(this.name, 'the test called leave()')
    await (drain.isWanted ? drain.run() : drain.finish(reason))
    await this.runtime.stop(reason)
    await this.#onEnd(this)
    this.runtime.assertCleanedUp()
  }

  async die(): Promise<void> {
    await this.runtime.network.stop()
    await this.runtime.stop(asCrash(new Cancelled(this.name, 'the test called die()')))
    await this.#onEnd(this)
  }
}

/** The roots and children of all test meshes in this process. */
export const runningActors: Set<ActorRuntime> = new Set()

/** Lists an actor until it is cancelled. */
export function trackActor(runtime: ActorRuntime): void {
  runningActors.add(runtime)
  runtime.scope.onCancel(() => runningActors.delete(runtime))
}

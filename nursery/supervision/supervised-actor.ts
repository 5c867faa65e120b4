import { pollUntil } from '../../node/async/poll-until.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { copyValue } from '../../rpc/codec/codec.ts'
import { profiles } from '../../discovery/records/profile.ts'
import { ActorDied, BootFailed, Cancelled, describeDeath } from '../../node/errors/errors.ts'
import type { RestartState, Target } from '../../rpc/caller/target.ts'
import type { ActorExit, ActorProcess } from '../process/actor-process.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import type { DrainParticipant } from '../runtime/drain-participant.ts'
import type { ActorSpec } from '../process/actor-spec.ts'
import { goneAfterMs, placementTimes } from '../placement/placement-times.ts'
import { type ChildRecorder, whyCancelled } from '../events/report.ts'
import { hasWhyCode } from '../../node/errors/why-code.ts'
import type { RestartPolicy } from './restart-policy.ts'
import { throwIfStopped, spawnActor, untilReady } from '../spawn/spawn.ts'
import type { ChildExit, Supervised } from './supervisor.ts'

/**
 * How long to wait for an unreachable local process to exit. Its connection breaks just before the exit is seen.
 * @limit Internal
 */
const EXIT_NOTICE_MS = 500

/** A supervised actor across all its restarts. Portals target this object, so they follow each new incarnation. */
export class SupervisedActor implements Supervised, Target, RestartState {
  readonly restart: RestartPolicy
  readonly recorder: ChildRecorder
  readonly spec: ActorSpec
  readonly #runtime: ActorRuntime
  readonly #drainParticipant: DrainParticipant = { onPeerDraining: (peer, isLast) => this.#onDraining(peer, isLast) }
  readonly #onGone: (id: string, exit: ActorExit) => void
  #process: ActorProcess | undefined
  #target: Target | undefined
  /** Settles when the next incarnation is up, or will never be. */
  #next: PromiseWithResolvers<void> | undefined
  #stopping = false
  /** True between one incarnation's exit and the start of the next. */
  #isDown = false
  readonly #givenUp = Promise.withResolvers<void>()
  readonly givenUp = this.#givenUp.promise
  isGivenUp = false
  isDraining = false
  /** Peer id of the hosting root whose loss ended the last incarnation, or on which its set-up failed. */
  #lostHost: string | undefined

  /** @param onGone called when each incarnation exits */
  constructor(
    runtime: ActorRuntime,
    spec: ActorSpec,
    restart: RestartPolicy,
    recorder: ChildRecorder,
    onGone: (id: string, exit: ActorExit) => void,
  ) {
    this.#runtime = runtime
    this.#onGone = onGone
    this.spec = restart === 'temporary' ? spec : { ...spec, statespace: snapshot(spec.statespace) }
    this.restart = restart
    this.recorder = recorder
  }

  get name(): string {
    return this.spec.name
  }

  get id(): string {
    return this.#target?.id ?? ''
  }

  get addresses(): readonly string[] {
    return this.#target?.addresses ?? []
  }

  get restartState(): RestartState {
    return this
  }

  pending(): Promise<void> | undefined {
    return this.#next?.promise
  }

  async hasEnded(id: string): Promise<boolean> {
    const process = this.#process
    if (this.#next !== undefined || this.id !== id || process === undefined) return true
    return (await waitAtMost(this.#noticeMs(process), process.exited)) !== undefined
  }

  /** Cancels a pending restart, unless the actor is permanent. Returns whether the actor was down. */
  giveUp(): boolean {
    // A set-up can take minutes, so the cancel does not wait for it.
    const isSettingUp = this.spec.setup !== undefined && this.#process?.id !== this.id
    if (!this.#isDown && !isSettingUp) return false
    if (this.restart === 'permanent') return true
    this.isGivenUp = true
    this.#givenUp.resolve()
    if (isSettingUp) void this.#process?.end(new Cancelled(this.#runtime.self.name, 'its restart was cancelled'))
    return true
  }

  willEnd(id: string): void {
    if (this.id !== id) return
    this.#next ??= deferred()
    this.isDraining = false
  }

  #stopCalling(id: string): void {
    if (this.id !== id || this.#next !== undefined) return
    this.#next = deferred()
    this.isDraining = true
  }

  get booted(): Promise<unknown> | undefined {
    return this.#process?.ready
  }

  foundNoHost(error: unknown): boolean {
    return error instanceof BootFailed && this.spec.on !== undefined && this.#process?.host === undefined
  }

  async drain(): Promise<void> {
    const { id } = this
    await this.#runtime.drain.drainChild(this.#process!, () => this.#stopCalling(id))
  }

  /** The actor is about to refuse calls, so new ones wait for the next incarnation. */
  async #onDraining(peer: string, isLast = false): Promise<void> {
    if (!isLast || peer !== this.id) return
    this.#stopCalling(peer)
    const { rpc } = this.#runtime
    await pollUntil(() => !rpc.callsTo(peer).some(({ functionId }) => rpc.builtins.runsUserCode(functionId)))
  }

  /** A remote actor's exit is certain only when its hosting root reports it or has timed out. */
  #noticeMs({ host }: ActorProcess): number {
    if (host === undefined) return EXIT_NOTICE_MS
    return goneAfterMs(placementTimes(profiles[this.#runtime.options.profile]), this.spec.graceMs)
  }

  async start(onExit: (exit: ChildExit) => void): Promise<void> {
    this.#stopping = false
    this.#isDown = false
    const process = spawnActor(this.#runtime, this.spec, this.recorder, this.#lostHost)
    this.#process = process
    let target: Target
    try {
      target = await untilReady(this.#runtime, process, this.recorder, this.spec.setup)
    } catch (error) {
      if (this.spec.setup === undefined) throw error
      this.#lostHost = process.host?.id
      const isRestart = this.#target !== undefined && !this.#stopping
      const exit = isRestart ? this.#stopOnRequest(await process.exited, error) : undefined
      if (exit === undefined) throw error
      return onExit(exit)
    }
    this.#target = target
    this.#runtime.drain.participants.add(this.#drainParticipant)
    void process.exited.then((exit) => {
      this.#runtime.drain.participants.delete(this.#drainParticipant)
      this.willEnd(this.id)
      this.#isDown = true
      this.#lostHost = exit.death?.lost === true ? process.host?.id : undefined
      this.#onGone(target.id, exit)
      if (!this.#stopping) onExit(toExit(exit))
    })
    await throwIfStopped(process)
    this.#next?.resolve()
    this.#next = undefined
  }

  /** A restart that is drained or given up during its set-up has not failed. */
  #stopOnRequest(exit: ActorExit, error: unknown): ChildExit | undefined {
    if (this.isGivenUp) return { kind: 'shutdown' }
    if (exit.planned !== undefined) return toExit(exit)
    // The set-up's reply can overtake the process's own report.
    const cause = error instanceof BootFailed ? error.cause : undefined
    if (!(cause instanceof Cancelled && hasWhyCode(cause, 'drained'))) return undefined
    return { kind: 'shutdown', planned: `it was asked to end by ${whyCancelled(cause)}` }
  }

  async stop(reason: Cancelled): Promise<void> {
    this.#stopping = true
    const exit = await this.#process?.end(reason)
    if (exit?.death !== undefined && exit.planned === undefined) throw exit.death
  }

  finished(exit: ChildExit): void {
    const how = exit.kind === 'abnormal' ? (exit.planned ?? describeDeath(exit.error, this.name)) : 'it has ended'
    this.#next ??= deferred()
    this.#next.reject(new ActorDied(this, `${how}, and it is not restarted`, { cause: exit.error }))
    if (exit.planned !== undefined) this.recorder.stopped(exit.planned)
    else if (exit.kind === 'abnormal') this.recorder.end('failed', how)
    else this.recorder.end(exit.kind === 'normal' ? 'done' : 'cancelled')
  }
}

function toExit({ kind, death, planned }: ActorExit): ChildExit {
  return kind === 'abnormal' && death !== undefined ? { kind, error: death, planned } : { kind, planned }
}

/** A deferred promise that may reject without a handler. */
function deferred(): PromiseWithResolvers<void> {
  const settled = Promise.withResolvers<void>()
  settled.promise.catch(() => {})
  return settled
}

/** Copies the statespace, so that restarts get the original values. The start itself reports a copy error. */
function snapshot(statespace: Record<string, unknown>): Record<string, unknown> {
  try {
    return copyValue(statespace, 'statespace')
  } catch {
    return statespace
  }
}

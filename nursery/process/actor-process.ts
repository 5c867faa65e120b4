import {
  ActorDied,
  type ActorRef,
  BootFailed,
  type Cancelled,
  describeDeath,
  describeError,
  GreenroomError,
  InvalidArgument,
  LimitExceeded,
  type RemoteActorError,
} from '../../node/errors/errors.ts'
import { areaLog, type LogLevel } from '../../node/actor/log.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { shortageOf } from '../../node/system/shortage.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { decodeFailure } from '../../rpc/codec/error-codec.ts'
import type { ActorTree, Describable, TreeBounds } from '../events/actor-tree.ts'
import type { BootMessage, ChildMessage, ParentMessage } from './boot-message.ts'
import type { Carrier, CarrierEvents, Shutdown } from './carrier.ts'
import type { Observable } from '../events/observation.ts'
import type { Observed, RecallBounds, ObserveFilter } from '../events/observed.ts'
import type { StartMethod } from '../events/start-method.ts'
import { ShutdownEscalation } from './shutdown-escalation.ts'
import { LatestWins } from './latest-wins.ts'
import { finishMsOf } from './orderly-end.ts'
import { withBootTimeout } from './boot-timeout.ts'
import { hasWhyCode, toCancelled } from '../../node/errors/why-code.ts'
import { type StepName, whyCancelled } from '../events/report.ts'
import { hasStopSignal, SAME_SIGNAL_MS } from './stop-signal.ts'
import { compilerAdvice } from './typescript-imports.ts'
import { historyWriters } from '../../node/history/history-writer.ts'
import { ProcessHistory } from './process-history.ts'

/** Default `bootTimeoutMs`. @limit Option */
// It is generous because many children may boot at once on few cores.
export const BOOT_TIMEOUT_MS = 60_000

/** Unanswered tree and history requests per child. More fail. @limit Observing */
export const MAX_DESCRIPTIONS = 16

export interface ProcessTimes {
  readonly bootTimeoutMs: number
  /** Time from the start of shutdown to SIGTERM. SIGKILL follows after another quarter of it. */
  readonly graceMs: number
}

/** Callbacks to the child's owner. */
export interface ProcessEvents {
  /** A shutdown step was taken. */
  onStep(step: StepName, why: string): void
  /** An actor other than the owner cancelled the child. */
  onAskedToEnd(reason: Cancelled): void
  /** The child forwarded events or log lines. */
  onObserved(items: readonly Observed[]): void
  /** The child exited. The mesh may know its id even if it never became ready. */
  onGone(id: string): void
  /** Whether the owner is stopping, and will therefore stop this child. */
  isOwnerStopping?(): boolean
  /** Further data for the history's `spawned` entry. */
  spawnedData?(): object
}

/** `normal`: ended by itself without an error. `shutdown`: ended on request. `abnormal`: anything else. */
export type ExitKind = 'normal' | 'shutdown' | 'abnormal'

/** How a process ended. */
export interface ActorExit {
  /** `normal` is an unrequested exit with code 0. An uncaught error is `abnormal`, even after a cancel. */
  readonly kind: ExitKind
  /** The error for the child's callers and nursery. Missing if the child exited on request. */
  readonly death: ActorDied | undefined
  /**
   * Says why, if the child was drained or its hosting root has left. That is no failure, even if callers get a `death`.
   */
  readonly planned: string | undefined
}

/** Explains why a process or thread could not be created. */
export function whyNotStarted(noun: Carrier['noun'], cause: unknown): string {
  return `its ${noun} cannot be started: ${describeError(cause)}${adviceOn(cause)}`
}

/** Names the system limit to raise, if one caused the error. */
function adviceOn(cause: unknown): string {
  const cure = shortageOf(cause)
  return cure === undefined ? '' : `: ${cure}`
}

const log = areaLog('nursery')

/** What is unfinished in an orderly end, until the child says more. */
const ANY_CLEAN_UP = 'its orderly end'

/** The owner's handle on one child process or thread, from its start to its confirmed exit. */
export class ActorProcess implements Describable, Observable {
  readonly #ready = Promise.withResolvers<Target>()
  readonly #crashed = Promise.withResolvers<ActorDied>()
  readonly #exited = Promise.withResolvers<ActorExit>()
  readonly name: string
  readonly startMethod: StartMethod
  /** The remote owner of a hosted actor. */
  readonly owner: Target | undefined
  /** Resolves when the child is ready for calls. @throws BootFailed if it fails to start */
  readonly ready: Promise<Target> = this.#ready.promise
  /** Resolves as soon as the child has an uncaught error or is lost, before it exits. Otherwise stays pending. */
  readonly crashed: Promise<ActorDied> = this.#crashed.promise
  /** Resolves when the process is gone; never rejects. */
  readonly exited: Promise<ActorExit> = this.#exited.promise
  /** The longest time from cancel to SIGKILL. */
  stopMs: number
  /** The child's `drainMs` option, or else the time that it has asked for. */
  drainMs: number | undefined
  /** The boot message without its data. It includes the child's settings of all features. */
  readonly bootSettings: object
  /** Set if the owner keeps a history. */
  readonly history: ProcessHistory | undefined
  readonly carrier: Carrier
  readonly #shutdown: Shutdown
  readonly #events: ProcessEvents
  /** Known before the child is ready. */
  #peerId: string | undefined
  #target: Target | undefined
  #isCancelled = false
  #isEndingInOrder = false
  #unfinished: string | undefined
  #isOutOfTime = false
  #stoppingSince: number | undefined
  #signalTimer: LoopTimer | undefined
  #obeysSignal = false
  #drainsForSignal = false
  #planned: string | undefined
  #endedFor: Cancelled | undefined
  #killed: string | undefined
  /** Set when the child crashes, is lost or is killed on request. */
  #death: ActorDied | undefined
  #bootTimer: LoopTimer | undefined
  readonly #requests = new Map<number, PromiseWithResolvers<unknown>>()
  #lastRequest = 0
  readonly #settings = {
    observe: new LatestWins((message) => this.carrier.send(message)),
    logLevel: new LatestWins((message) => this.carrier.send(message)),
  }

  /** @param start starts the process or thread, which then waits for the boot message */
  constructor(
    start: (events: CarrierEvents) => Carrier,
    boot: BootMessage,
    { bootTimeoutMs, graceMs }: ProcessTimes,
    startMethod: StartMethod,
    events: ProcessEvents,
  ) {
    this.name = boot.name
    this.owner = boot.owner
    this.startMethod = startMethod
    this.stopMs = 1.25 * graceMs
    this.drainMs = boot.drainMs
    this.bootSettings = { ...boot, statespace: undefined, answer: undefined }
    this.#events = events
    const writer = historyWriters.current
    this.history = writer && new ProcessHistory(writer, () => ({ name: this.name, id: this.#peerId ?? this.id }))
    const onStep = (step: StepName, why: string): void => {
      if (step !== 'cancel') this.history?.forced(step, why)
      this.#isOutOfTime ||= step !== 'cancel'
      events.onStep(step, why)
    }
    this.ready.catch(() => {})
    this.carrier = start({
      onMessage: (message) => this.#onMessage(message),
      onError: (cause) => this.#failBoot(whyNotStarted(this.carrier.noun, cause), { cause }),
      onExit: (how, code, signal) => this.#onExit(how, code, signal),
      onStep,
      onPreparing: (done) => void this.#holdBootTimer(done, bootTimeoutMs),
      onPlanned: (why) => this.#plan(why),
      onLost: (how, cause) => this.#lose(how, cause),
    })
    this.#shutdown = this.carrier.shutdown ?? new ShutdownEscalation(this.name, this.carrier, graceMs, onStep)
    this.#startBootTimer(bootTimeoutMs)
    try {
      this.carrier.send(boot)
    } catch (cause) {
      // An InvalidArgument already names the bad value.
      const advice = adviceOn(cause)
      const what = cause instanceof InvalidArgument || advice !== '' ? '' : 'its statespace cannot be sent: '
      this.#failBoot(`${what}${describeError(cause)}${advice}`, { cause })
      this.carrier.kill('SIGKILL')
    }
  }

  get pid(): number | undefined {
    return this.carrier.pid
  }

  get host(): ActorRef | undefined {
    return this.carrier.host
  }

  /**
   * Cancels the actor, escalates to signals if needed, and resolves when the process has exited.
   *
   * A child is killed at once if its grace period is 0, or if it is still booting and so has nothing to clean up.
   *
   * @param reason gives the child time to finish its work, if it is that of an orderly end
   * @param atMostMs shortens the grace period to this. With any other reason, it also cuts an orderly end short.
   */
  end(reason: Cancelled, atMostMs?: number): Promise<ActorExit> {
    this.#endedFor ??= reason
    this.#stoppingSince ??= performance.now()
    if (atMostMs !== undefined) this.#shutdown.shortenGracePeriod?.(atMostMs)
    if (this.#death !== undefined && !this.#isEndingInOrder) return this.exited
    const isOrderly = finishMsOf(reason) > 0 && this.#target !== undefined
    if (!this.#isCancelled || (this.#isEndingInOrder && !isOrderly && atMostMs !== undefined)) {
      this.#isEndingInOrder = isOrderly
      this.stopMs += finishMsOf(reason)
      if (isOrderly) this.#unfinished = ANY_CLEAN_UP
      else if (this.#unfinished === ANY_CLEAN_UP) this.#unfinished = undefined
      if (this.#target === undefined) this.#ready.reject(reason)
      this.#shutdown.end(reason, this.#target !== undefined, this.history?.cancelled(reason))
    }
    this.#isCancelled = true
    return this.exited
  }

  /**
   * Kills the process on an operator's request. Its callers and its nursery see this as a death.
   *
   * @param by a description of the requester
   */
  destroy(by: string, why: string): Promise<ActorExit> {
    const how = `it was killed by ${by}: ${why}`
    if (!this.#isCancelled && this.#death === undefined) {
      this.#killed = how
      this.#death = new ActorDied(this.#ref(), how)
    }
    this.#shutdown.kill(`${by}: ${why}`)
    return this.exited
  }

  /** The reason given to the first {@link end} call. */
  get endedFor(): Cancelled | undefined {
    return this.#endedFor
  }

  /** When {@link end} was first called, by `performance.now()`. */
  get stoppingSince(): number | undefined {
    return this.#stoppingSince
  }

  /** Why the child is stopping as planned. It is set before `crashed` or `exited` resolves. */
  get planned(): string | undefined {
    return this.#planned
  }

  /** Who killed the child with {@link destroy}, and why. */
  get killed(): string | undefined {
    return this.#killed
  }

  /** Names the clean-up that the child could not finish. */
  get cutOff(): string | undefined {
    return this.#isOutOfTime ? this.#unfinished : undefined
  }

  /** The peer id, or an empty string before the child is ready. */
  get id(): string {
    return this.#target?.id ?? ''
  }

  async describe(bounds: TreeBounds): Promise<ActorTree> {
    return (await this.#ask(bounds.timeoutMs, (request) => ({ type: 'describe', request, bounds }))) as ActorTree
  }

  async recall(bounds: RecallBounds): Promise<readonly Observed[]> {
    const items = await this.#ask(bounds.timeoutMs, (request) => {
      // The latest filter goes first, or a line between the history and that filter would be in neither.
      this.#settings.observe.flush()
      return { type: 'recall', request, bounds }
    })
    return items as readonly Observed[]
  }

  observe(wish: ObserveFilter, fromStart = false): void {
    this.#settings.observe.send({ type: 'observe', wish, fromStart })
  }

  setLogLevel(level: LogLevel, forMs: number | undefined): void {
    this.#settings.logLevel.send({ type: 'logLevel', level, forMs })
  }

  #startBootTimer(bootTimeoutMs: number): void {
    this.#bootTimer?.stop()
    this.#bootTimer = new LoopTimer(bootTimeoutMs, () => {
      const how = `it was not ready within ${bootTimeoutMs} ms`
      this.#rejectBoot(withBootTimeout(new BootFailed(this.name, how), { phase: 'import', ms: bootTimeoutMs }))
      this.#shutdown.kill(how)
    })
  }

  /** The time for the boot starts again once the host is prepared. */
  async #holdBootTimer(prepared: Promise<unknown>, bootTimeoutMs: number): Promise<void> {
    this.#bootTimer?.stop()
    await prepared.catch(() => {})
    if (!this.carrier.gone) this.#startBootTimer(bootTimeoutMs)
  }

  async #ask(timeoutMs: number, question: (request: number) => ParentMessage): Promise<unknown> {
    if (this.#requests.size >= MAX_DESCRIPTIONS)
      throw new LimitExceeded('MAX_DESCRIPTIONS', `it has not answered the last ${MAX_DESCRIPTIONS} requests`)
    const request = ++this.#lastRequest
    const answer = Promise.withResolvers<unknown>()
    // Keep the entry after a timeout, so that the limit counts every unanswered request.
    this.#requests.set(request, answer)
    const late = `it has not answered within ${Math.round(timeoutMs)} ms`
    const timer = new LoopTimer(timeoutMs, () => answer.reject(new GreenroomError('ACTOR_TOO_SLOW', late)))
    if (this.carrier.gone) answer.reject(new GreenroomError('ACTOR_DIED', 'it has ended'))
    else this.carrier.send(question(request))
    try {
      return await answer.promise
    } finally {
      timer.stop()
    }
  }

  #onMessage(message: ChildMessage): void {
    switch (message.type) {
      case 'identified':
        this.#peerId = message.id
        // This message can be read after the exit event.
        if (this.carrier.gone) this.#events.onGone(message.id)
        return
      case 'ready':
        this.#bootTimer?.stop()
        this.#target = message.target
        this.history?.spawned(this.pid, this.host, this.#events.spawnedData?.())
        this.#ready.resolve(message.target)
        return
      case 'bootFailed': {
        const { origin, cause } = decodeFailure(message.failure)
        const where = message.module === undefined ? '' : `${message.module}: `
        log.debug(`boot of ${origin.name} failed`, cause)
        const advice = message.advice ?? compilerAdvice(message.module, cause)
        this.#failBoot(`${where}${describeError(cause)}${advice}${adviceOn(cause)}`, {
          cause,
          module: message.module,
        })
        this.#shutdown.startGracePeriod()
        return
      }
      case 'crashed':
        this.#crash(unwrapFailure(decodeFailure(message.failure)))
        return
      case 'signalled':
        this.#onSignalled(message.drainMs)
        return
      case 'needsDrain':
        this.drainMs ??= message.ms
        return
      case 'needsTime':
        this.stopMs += message.ms
        this.#shutdown.extendGracePeriod?.(message.ms)
        return
      case 'cleanUp':
        this.#unfinished = message.unfinished
        this.#isOutOfTime ||= message.isOver
        return
      case 'writing':
        // The child is only waiting for its output to be read. Killing it would lose that output.
        this.#shutdown.stop()
        return
      case 'prepared':
        return
      case 'described':
        this.#answered(message.request, message.tree)
        return
      case 'recalled':
        this.#answered(message.request, message.items)
        return
      case 'heard':
        this.#settings[message.what].acknowledge()
        return
      case 'observed':
        this.#events.onObserved(message.items)
        this.carrier.send({ type: 'taken' })
        return
      case 'cancelled':
        log.debug(`${this.name} ends: cancelled by ${message.by}: ${message.why}`)
        if (!this.#isCancelled) {
          const reason = toCancelled(message)
          this.history?.askedToEnd(reason)
          this.#events.onAskedToEnd(reason)
          if (hasWhyCode(message, 'drained')) this.#plan(`it was asked to end by ${whyCancelled(reason)}`)
        }
        this.#isCancelled = true
        this.#shutdown.startGracePeriod()
    }
  }

  /** The child got SIGTERM. If this process gets it too, the tree stops in its usual order; otherwise the child stops alone. */
  #onSignalled(drainMs: number): void {
    if (this.carrier.gone) return
    if (this.#obeysSignal) return this.#shutdown.kill('it received a second SIGTERM')
    this.#signalTimer ??= new LoopTimer(SAME_SIGNAL_MS, () => {
      if (hasStopSignal() || this.#events.isOwnerStopping?.() === true) return
      this.#obeysSignal = true
      this.#drainsForSignal = drainMs > 0
      this.carrier.send({ type: 'obeySignal' })
      this.#signalTimer = new LoopTimer(drainMs, () => this.#shutdown.startGracePeriod())
    })
  }

  #plan(why: string): void {
    if (this.#death === undefined) this.#planned ??= why
  }

  #answered(request: number, answer: unknown): void {
    this.#requests.get(request)?.resolve(answer)
    this.#requests.delete(request)
  }

  /** The child is already cleaning up. Start the grace period in case it hangs. */
  #crash(thrown: unknown): void {
    if (this.#death !== undefined) return
    this.#planned = undefined
    this.#death = new ActorDied(this.#ref(), `${describeError(thrown)} (uncaught)`, { cause: thrown })
    this.#crashed.resolve(this.#death)
    this.#shutdown.startGracePeriod()
  }

  /** The hosting root is unreachable or has abandoned the actor, and stops it without the owner's request. */
  #lose(how: string, cause: unknown): void {
    if (this.#planned === undefined) this.history?.lost(how, this.host)
    else this.history?.abandoned(how, this.host)
    this.#failBoot(how, { cause })
    if (this.#death !== undefined) return
    this.#death = new ActorDied(this.#ref(), how, { cause, lost: true })
    this.#crashed.resolve(this.#death)
  }

  #ref(): Target {
    return this.#target ?? { name: this.name, id: '', addresses: [] }
  }

  #failBoot(how: string, options?: ErrorOptions & { module?: string | undefined }): void {
    this.#rejectBoot(new BootFailed(this.name, how, options))
  }

  #rejectBoot(error: BootFailed): void {
    this.#bootTimer?.stop()
    if (this.#target === undefined) this.history?.failed(error)
    this.#ready.reject(error)
  }

  #onExit(how: string, code: number | null, signal?: NodeJS.Signals | null): void {
    if (this.#peerId !== undefined) this.#events.onGone(this.#peerId)
    this.#shutdown.stop()
    this.#signalTimer?.stop()
    for (const { reject } of this.#requests.values()) reject(new GreenroomError('ACTOR_DIED', 'it has ended'))
    this.#requests.clear()
    // A child that has drained dies of the signal. Any other end is a crash during the drain.
    if (this.#drainsForSignal && (code === 143 || signal === 'SIGTERM')) this.#plan('it was drained after SIGTERM')
    if (this.cutOff !== undefined && this.#death === undefined) {
      this.#planned = undefined
      const cure = 'If that needs more time, give the actor a longer graceMs'
      this.#death = new ActorDied(this.#ref(), `it could not finish ${this.cutOff}. ${cure}`)
    }
    const [death, planned] = [this.#death, this.#planned]
    if (planned !== undefined) this.history?.ended('cancelled', this.#isCancelled ? undefined : planned)
    else if (death !== undefined) this.history?.ended('failed', describeDeath(death, this.name))
    else if (this.#isCancelled) this.history?.ended('cancelled')
    else this.history?.ended(code === 0 ? 'done' : 'failed', how)
    const crash = death === undefined ? '' : ` (${describeError(death.cause)})`
    this.#failBoot(`${how} before it was ready${crash}`, death === undefined ? {} : { cause: death.cause })
    if (death !== undefined) {
      this.#exited.resolve({ kind: 'abnormal', death, planned })
    } else if (this.#isCancelled) {
      this.#exited.resolve({ kind: 'shutdown', death: undefined, planned })
    } else {
      this.#exited.resolve({
        kind: code === 0 ? 'normal' : 'abnormal',
        death: new ActorDied(this.#ref(), how),
        planned,
      })
    }
  }
}

/** Unwraps the actor's own error. An error that came from a further actor stays wrapped. */
function unwrapFailure(failure: RemoteActorError): unknown {
  return failure.path.length > 1 ? failure : failure.cause
}

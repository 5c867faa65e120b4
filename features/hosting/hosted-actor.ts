import type { Readable } from 'node:stream'
import { targetOf } from '../../discovery/records/actor-info.ts'
import { profiles } from '../../discovery/records/profile.ts'
import { Cancelled, describeError } from '../../node/errors/errors.ts'
import { areaLog } from '../../node/actor/log.ts'
import { failAfter } from '../../node/scopes/timeouts.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { VOUCH } from '../../nursery/placement/builtins.ts'
import type { FrameStream } from '../../rpc/wire/frame-stream.ts'
import { ActorProcess, whyNotStarted } from '../../nursery/process/actor-process.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { ChildMessage, ParentRequest } from '../../nursery/process/boot-message.ts'
import type { Carrier, CarrierEvents } from '../../nursery/process/carrier.ts'
import { hasWhyCode, toCancelled, type Why } from '../../node/errors/why-code.ts'
import { type ChildRecorder, whyCancelled } from '../../nursery/events/report.ts'
import { guardedOnOpenHost, hostedOwners } from '../../nursery/process/hosted-owners.ts'
import { asOrderly, finishMsOf } from '../../nursery/process/orderly-end.ts'
import { inheritedSettings, makeBootMessage } from '../../nursery/runtime/make-boot-message.ts'
import { spawnedData } from '../../nursery/runtime/feature.ts'
import { HostedOutput } from './hosted-output.ts'
import { LATE_END_MS, LOST_GRACE_MS, lostEndMs, SILENCE_CAUSES } from '../../nursery/placement/placement-times.ts'
import {
  ACCEPTED,
  type RelayedReply,
  BEAT,
  BEAT_BACK,
  END,
  OUTPUT,
  type OwnerFrame,
  PASS,
  PASSED,
  REFUSED,
  type SpawnOrder,
  TOLD,
  type PlacementEvent,
} from '../../nursery/placement/spawn-protocol.ts'
import { runningTime, stopTimer } from '../../node/scopes/clock.ts'
import { currentDebugHooks } from '../../rpc/debug-hooks.ts'
import { because } from '../../node/history/causes.ts'
import { type MeshTimer, meshTime, startMeshInterval, startMeshTimer } from '../../node/scopes/mesh-clock.ts'
import { grantsOfActor } from '../grants/lazy-grants.ts'

/** Events of a hosted actor that its hosting root keeps while the actor's owner is disconnected. @limit Internal */
// The exit is always sent.
const MAX_TOLD = 64

/** Timers may fire a little early, and the lease must have expired by then. */
const LEASE_SLACK_MS = 5

export interface HostedActorOptions {
  readonly runtime: ActorRuntime
  readonly placement: string
  /** Peer id of the actor whose nursery owns this one. */
  readonly owner: string
  readonly order: SpawnOrder
  /** The URLs of its modules on this machine. */
  readonly urls: readonly string[]
  readonly recorder: ChildRecorder
  /** Called when the process has exited. */
  onExit(): void
  /** Called when the owner has received every event, or the wait for it has expired. */
  onForgotten(): void
}

const log = areaLog('nursery')

/** The hosting root's side of a placement: a child process run for a remote owner, and stopped if the owner is lost. */
export class HostedActor {
  readonly placement: string
  readonly owner: string
  readonly #options: HostedActorOptions
  readonly #process: ActorProcess
  readonly #events: PlacementEvent[] = []
  readonly #heartbeatTimer: MeshTimer
  readonly #since = meshTime(runningTime())
  #carrier: Carrier | undefined
  #output: HostedOutput | undefined
  #stream: FrameStream | undefined
  /** Send time of the last answered heartbeat, in milliseconds after `#since`. */
  #answered = 0
  #isUp = false
  #ownerWasThere: boolean
  #exited = false
  #releaseTimer: MeshTimer | undefined
  #leaseTimer: MeshTimer | undefined

  /** @param stream the stream that carried the spawn request */
  constructor(options: HostedActorOptions, stream: FrameStream) {
    const { runtime, order, urls, recorder } = options
    this.#options = options
    this.placement = options.placement
    this.owner = options.owner
    this.#ownerWasThere = runtime.discovery.state.registry.get(this.owner) !== undefined
    const { owner, name, graceMs, bootTimeoutMs } = order
    this.#process = new ActorProcess(
      (events) => this.#start(events),
      makeBootMessage(
        runtime,
        {
          ...order,
          modules: order.modules.map(({ namespace }, index) => ({ url: urls[index]!, namespace })),
          owner: { name: owner.name, id: this.owner, addresses: owner.addresses },
        },
        inheritedSettings(runtime, order),
      ),
      { graceMs, bootTimeoutMs },
      'process',
      {
        onStep: (step, why) => {
          recorder.step(step, why)
          this.#emit({ type: 'step', step, why })
        },
        onAskedToEnd: (reason) => recorder.askedToEnd(whyCancelled(reason)),
        // Observed items go straight to the owner.
        onObserved: () => {},
        onGone: (id) => runtime.discovery.childEnded(id),
        isOwnerStopping: () => runtime.scope.cancelled || runtime.discovery.draining.signal.aborted,
        spawnedData: () => spawnedData(runtime, order),
      },
    )
    hostedOwners.set(this.#process, this.owner)
    if ('grants' in order && !grantsOfActor(runtime).isRequired) guardedOnOpenHost.add(this.#process)
    recorder.spawned(this.#process)
    log.info(`starting '${name}' for ${owner.name} (…${this.owner.slice(-8)}), process ${this.#process.pid ?? 'none'}`)
    this.#stream = stream
    // Without a process, its error follows and becomes a refusal.
    if (this.#process.pid !== undefined) this.#send([ACCEPTED, this.#process.pid])
    this.#renew(0)
    this.#sendOutputTo(stream)
    this.#heartbeatTimer = startMeshInterval(order.beatMs, () => this.#heartbeat())
    void this.#follow()
  }

  get connected(): boolean {
    return this.#stream !== undefined
  }

  /** Resumes on a new stream from the owner, and replays the events after number `heard`. */
  attach(stream: FrameStream, heard: number): void {
    const before = this.#stream
    this.#stream = stream
    before?.abort(new Error("the actor's owner reconnected, so this stream is closed"))
    for (let number = heard + 1; number <= this.#events.length; number++)
      this.#send([TOLD, number, this.#events[number - 1]])
    this.#sendOutputTo(stream)
  }

  receive(frame: OwnerFrame): void {
    switch (frame.type) {
      case BEAT_BACK:
        this.#renew(Math.min(frame.beat, this.#elapsed))
        return
      case END: {
        const { graceMs, normalGraceMs } = this.#options.order
        const { finishMs = frame.isNormal ? normalGraceMs - graceMs : 0 } = frame
        void this.#process.end(asOrderly(because(toCancelled(frame), frame.cause), finishMs), graceMs)
        return
      }
      case PASS:
        this.#pass(frame.message)
    }
  }

  /** Called when a stream has closed. */
  detach(stream: FrameStream): void {
    if (this.#stream !== stream) return
    this.#stream = undefined
    this.#output?.setSink(undefined)
    if (this.#exited) this.forget()
    else if (!this.#isUp) this.giveUp('the connection to its owner was lost while it was starting')
    else this.checkOwner()
  }

  /** Stops the actor if its owner is known to be dead. A lost connection alone may recover. */
  checkOwner(): void {
    const { runtime, order } = this.#options
    const isThere = runtime.discovery.state.registry.get(this.owner) !== undefined
    // After a silence, the mesh's verdict may rest on that silence alone. The lease decides then.
    const mayBeOutage = this.#elapsed - this.#answered >= profiles[runtime.options.profile].suspicion.min
    if (!isThere && this.#ownerWasThere && !this.connected && !mayBeOutage)
      this.giveUp(`its owner ${order.owner.name} cannot be reached and counts as dead`)
    this.#ownerWasThere ||= isThere
  }

  /**
   * Stops the actor on the hosting root's own initiative, within `maxGraceMs`. A later call may shorten that.
   *
   * @param cause for the history; by default the loss of the owner
   */
  giveUp(reason: string | Why, maxGraceMs = LOST_GRACE_MS, cause: string | object = this.owner): void {
    if (this.#exited) return
    const { runtime, order } = this.#options
    const given = typeof reason === 'string' ? { why: reason } : reason
    if (!this.#events.some(({ type }) => type === 'givenUp')) {
      const level = hasWhyCode(given, 'hostLeaves') ? 'info' : 'warn'
      log[level](`stopping '${order.name}', hosted for ${order.owner.name}: ${given.why}`)
      this.#emit({ type: 'givenUp', ...given })
    }
    void this.#process.end(
      asOrderly(because(new Cancelled(runtime.actor.name, given.why), cause), finishMsOf(cause)),
      Math.min(order.graceMs, maxGraceMs),
    )
  }

  /** Stops waiting for the owner and releases the placement. */
  forget(): void {
    stopTimer(this.#releaseTimer)
    stopTimer(this.#heartbeatTimer)
    const stream = this.#stream
    this.#stream = undefined
    stream?.close()
    this.#options.onForgotten()
  }

  get #elapsed(): number {
    return Math.round(meshTime(runningTime()) - this.#since)
  }

  #start(events: CarrierEvents): Carrier {
    const { runtime, order } = this.#options
    const stdio = (stdout: Readable, stderr: Readable): void => {
      this.#output = new HostedOutput(stdout, stderr)
    }
    this.#carrier = runtime.carriers.start(
      'process',
      { name: order.name, stdio, limits: order.limits },
      {
        ...events,
        onMessage: (message) => this.#onMessage(message, events),
        onError: (cause) => {
          events.onError(cause)
          if (this.#process.pid === undefined) this.#refuse(cause)
        },
        onExit: (how, code, signal) => {
          events.onExit(how, code, signal)
          void this.#finish(this.#process.killed ?? how, code)
        },
      },
    )
    return this.#carrier
  }

  #onMessage(message: ChildMessage, events: CarrierEvents): void {
    switch (message.type) {
      case 'ready':
        this.#isUp = true
        this.#emit(message)
        break
      case 'bootFailed':
      case 'crashed':
      case 'cancelled':
        this.#emit(message)
        break
      case 'described':
      case 'recalled':
        if (message.request >= 0) break
        this.#send([PASSED, { ...message, request: -message.request } satisfies RelayedReply])
        return
      case 'observed':
      case 'heard':
        this.#send([PASSED, message satisfies RelayedReply])
        return
      case 'identified':
      case 'signalled':
      case 'needsTime':
      case 'cleanUp':
      case 'writing':
      case 'prepared':
    }
    events.onMessage(message)
  }

  /** Negates the owner's request numbers, so that they cannot collide with this root's. */
  #pass(message: ParentRequest): void {
    this.#carrier?.send('request' in message ? { ...message, request: -message.request } : message)
  }

  async #follow(): Promise<void> {
    const { runtime, recorder } = this.#options
    const target = await this.#process.ready.catch(() => undefined)
    if (target !== undefined) {
      recorder.up(target.id)
      runtime.children.addHosted(this.#process)
    }
    const { kind, death, planned } = await this.#process.exited
    if (planned !== undefined) return recorder.stopped(planned)
    // An uncaught error's message may show the actor's data.
    const isShown = death !== undefined && !guardedOnOpenHost.has(this.#process)
    if (kind === 'abnormal') recorder.end('failed', isShown ? describeError(death) : undefined)
    else recorder.end(kind === 'normal' ? 'done' : 'cancelled')
  }

  /** Sends the remaining output, then the exit. */
  async #finish(how: string, code: number | null): Promise<void> {
    this.#exited = true
    stopTimer(this.#leaseTimer)
    await this.#output?.rest()
    this.#emit({ type: 'exited', how, code, planned: this.#process.planned, cutOff: this.#process.cutOff })
    stopTimer(this.#heartbeatTimer)
    // An unreachable owner may reconnect to receive the exit.
    this.#releaseTimer = startMeshTimer(this.#options.order.lostAfterMs, () => this.forget())
    this.#options.onExit()
  }

  #heartbeat(): void {
    const { beatMs, lostAfterMs, owner } = this.#options.order
    const now = this.#elapsed
    if (currentDebugHooks()?.isPaused(this.owner) === true) this.#renew(now)
    if (now - this.#answered > lostAfterMs)
      this.giveUp(`its owner ${owner.name} did not answer for ${lostAfterMs} ms (${SILENCE_CAUSES})`)
    else this.#send([BEAT, now])
    if (now - this.#answered > 1.5 * beatMs) this.#askOwnersRoot(now - beatMs).catch(() => {})
  }

  /**
   * A busy owner answers no heartbeats. While it is registered, its root on the same machine answers instead, until
   * the owner disowns the actor.
   */
  async #askOwnersRoot(beat: number): Promise<void> {
    const { runtime, order } = this.#options
    const { registry } = runtime.discovery.state
    const root = registry.get(registry.get(this.owner)?.root ?? '')
    if (root === undefined || root.peerId === this.owner || !this.connected) return
    const portal = runtime.rpc.portal(targetOf(root))
    const isVouched = await failAfter(order.lostAfterMs, async () => await ask(portal, VOUCH, this.placement))
    if (isVouched === true) this.#renew(beat)
  }

  /** Extends the lease from the send time of a heartbeat. The actor enforces it too, in case this root freezes. */
  #renew(beat: number): void {
    const { order } = this.#options
    this.#answered = Math.max(this.#answered, beat)
    if (this.#exited) return
    const leftMs = this.#answered + order.lostAfterMs - this.#elapsed
    // The lease may end between two heartbeats.
    stopTimer(this.#leaseTimer)
    this.#leaseTimer = startMeshTimer(Math.max(0, leftMs) + LEASE_SLACK_MS, () => this.#heartbeat())
    const killMs = leftMs + lostEndMs(order.graceMs) - LATE_END_MS
    // The owner waits for a hosting root that a debugger has paused.
    this.#carrier?.killAfter?.(currentDebugHooks()?.isAttached === true ? undefined : killMs)
  }

  /** Lets the owner try another hosting root. */
  #refuse(cause: Error): void {
    const why = whyNotStarted('process', cause)
    log.warn(`refusing '${this.#options.order.name}': ${why}`)
    this.#send([REFUSED, 'full', why])
  }

  #emit(event: PlacementEvent): void {
    if (this.#events.length >= MAX_TOLD && event.type !== 'exited') return
    this.#events.push(event)
    this.#send([TOLD, this.#events.length, event])
  }

  #sendOutputTo(stream: FrameStream): void {
    this.#output?.setSink({
      send: (fd, bytes) => this.#send([OUTPUT, fd, bytes]),
      get drained() {
        return stream.drained()
      },
    })
  }

  #send(frame: unknown): void {
    try {
      this.#stream?.send(frame)
    } catch (error) {
      this.#stream?.abort(error as Error)
    }
  }
}

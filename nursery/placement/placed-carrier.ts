import { randomBytes } from 'node:crypto'
import { PassThrough } from 'node:stream'
import { type ActorRecord, recordLimits } from '../../discovery/records/record.ts'
import { targetOf } from '../../discovery/records/actor-info.ts'
import { profiles } from '../../discovery/records/profile.ts'
import {
  type ActorRef,
  type Cancelled,
  describeError,
  InvalidArgument,
  LimitExceeded,
  ProtocolError,
  showActor,
} from '../../node/errors/errors.ts'
import { isError } from '../../node/errors/is-error.ts'
import { areaLog } from '../../node/actor/log.ts'
import { decode, encode } from '../../rpc/codec/codec.ts'
import { decodeFailure } from '../../rpc/codec/error-codec.ts'
import { MAX_FRAME_BYTES } from '../../rpc/wire/frame-reader.ts'
import { transferable } from '../../rpc/codec/transferable.ts'
import { type OutputListener, passOutput } from '../process/actor-output.ts'
import { CANCEL_GRACE_MS } from '../nursery-options.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import { type BootMessage, isParentRequest, type ParentMessage } from '../process/boot-message.ts'
import type { Carrier, CarrierEvents, Shutdown } from '../process/carrier.ts'
import { isMissingCode } from '../process/missing-code.ts'
import { hasWhyCode, type SentCancel } from '../../node/errors/why-code.ts'
import type { ActorSpec, HostSelection } from '../process/actor-spec.ts'
import { hostsFor, noHost, rankHosts } from './host-choice.ts'
import { HostLink, openSpawnWire } from './host-link.ts'
import { watchLocalHost } from './local-host.ts'
import { moduleNames } from './module-name.ts'
import { goneAfterMs, placementTimes } from './placement-times.ts'
import { PLACEMENT_ID_LENGTH, type SpawnOrder, type PlacementEvent } from './spawn-protocol.ts'
import { spreadOf } from './spread.ts'
import { disown } from './vouching.ts'
import { stopTimer } from '../../node/scopes/clock.ts'
import { type MeshTimer, startMeshTimer } from '../../node/scopes/mesh-clock.ts'
import type { Wire } from '../../rpc/wire/wire.ts'
import { featuresOf, fromFeatures } from '../runtime/feature.ts'
import { RuntimeState } from '../runtime/runtime-state.ts'

/** Bytes of a frame left free around a spawn order, as a generous margin. */
const ORDER_ROOM = 64 * 1024

export interface PlacedCarrierOptions {
  readonly runtime: ActorRuntime
  readonly spec: ActorSpec
  readonly on: HostSelection
  /** Peer id of a hosting root that was just lost. */
  readonly avoid: string | undefined
  readonly onOutput?: OutputListener | undefined
}

/**
 * The result of trying one hosting root. `settled`: the actor started or exited there. `final`: try no other root.
 */
type Attempt = 'settled' | { readonly failed: string; readonly final: boolean }

/** Opens an in-memory stream to a root's own hosting, because libp2p cannot dial its own node. */
export const ownHostings = new RuntimeState<() => Wire>()

/** Each actor's placements by hosting root id, so that ranking can count actors that are not yet in the registry. */
const placedOn = new RuntimeState<Map<string, Set<PlacedCarrier>>>()

/**
 * The carrier of an actor on another host. Requests and events go over a stream to the hosting root. That root is the
 * parent process, so it runs the shutdown escalation.
 */
export class PlacedCarrier implements Carrier, Shutdown {
  readonly noun = 'process'
  readonly shutdown = this
  readonly #options: PlacedCarrierOptions
  readonly #events: CarrierEvents
  readonly #output: ReturnType<typeof outputOf>
  readonly #unwanted = new AbortController()
  #link: HostLink | undefined
  #host: ActorRef | undefined
  #pid: number | undefined
  #peer: { readonly id: string; readonly treeKey: Uint8Array } | undefined
  #order: SpawnOrder | undefined
  #reason: SentCancel | undefined
  #gone = false
  #late: MeshTimer | undefined

  constructor(options: PlacedCarrierOptions, events: CarrierEvents) {
    this.#options = options
    this.#events = events
    this.#output = outputOf(options)
  }

  get pid(): number | undefined {
    return this.#pid
  }

  get gone(): boolean {
    return this.#gone
  }

  /** Set once a hosting root has accepted the actor. Unset again if no hosting root has started it. */
  get host(): ActorRef | undefined {
    return this.#host
  }

  /** The order for the hosting root that was tried last. */
  get order(): SpawnOrder | undefined {
    return this.#order
  }

  /** Set once the actor is ready. */
  get peerId(): string | undefined {
    return this.#peer?.id
  }

  send(message: ParentMessage): void {
    if (message.type === 'boot') {
      this.#order = this.#orderFrom(message)
      void this.#place(this.#order)
    } else if (isParentRequest(message))
      // Other messages, such as changes of secrets and bans, come from the actor's hosting root.
      this.#link?.pass(message)
  }

  /** Asks the hosting root to stop the actor. The hosting root kills it at once if it is still booting. */
  kill(why: string): boolean {
    if (this.#order !== undefined) this.#end({ by: this.#options.runtime.self.name, why })
    else queueMicrotask(() => this.#exit('it was not started', null))
    return false
  }

  end(reason: Cancelled, _isUp: boolean, cause?: string): void {
    this.#end(reason, cause)
  }

  startGracePeriod(): void {}

  stop(): void {
    stopTimer(this.#late)
  }

  #end(reason: SentCancel, cause?: string): void {
    this.#reason ??= reason
    this.#unwanted.abort(new Error('the placement was abandoned'))
    this.#link?.end(reason, cause)
  }

  /**
   * Tries hosting roots in rank order until the actor starts. A hosting root may refuse, or be lost during the start.
   */
  async #place(order: SpawnOrder): Promise<void> {
    const { runtime, spec, avoid } = this.#options
    const on = hostsFor(runtime, this.#options.on, spec.modules)
    const { registry } = runtime.discovery.state
    const ranked = rankHosts(registry, on, actorsOn(runtime), avoid)
    const hosts = spec.spread === undefined ? ranked : spreadOf(runtime).rank(ranked, spec, avoid)
    const tried: string[] = []
    for (const host of hosts) {
      if (this.#reason !== undefined) break
      const forget = this.#countOn(host)
      let attempt: Attempt
      try {
        attempt = await this.#tryHost(host, await this.#prepare(host, order), forget, host === hosts.at(-1))
      } catch (error) {
        forget()
        if (error instanceof InvalidArgument) return this.#fail(error.message, error)
        attempt = { failed: error instanceof Error ? error.message : describeError(error), final: false }
      }
      if (attempt === 'settled') return
      tried.push(`${showActor({ name: host.name, id: host.peerId })}: ${attempt.failed}`)
      if (attempt.final) break
    }
    this.#fail(tried.length === 0 ? noHost(runtime.discovery, on) : `no hosting root accepted it: ${tried.join('; ')}`)
  }

  #fail(why: string, cause?: unknown): void {
    this.#events.onLost?.(why, cause)
    this.#host = undefined
    this.#exit('it was not started', null)
  }

  /** Lets the features get a host ready, and complete the order for it. */
  async #prepare(record: ActorRecord, order: SpawnOrder): Promise<SpawnOrder> {
    const { runtime, spec } = this.#options
    const attempt = { spec, host: targetOf(record), signal: this.#unwanted.signal }
    for (const feature of featuresOf(runtime)) {
      const preparing = feature.placement?.prepare?.(attempt, runtime)
      if (preparing === undefined) continue
      this.#events.onPreparing?.(preparing)
      order = { ...order, ...(await preparing) }
    }
    attempt.signal.throwIfAborted()
    this.#order = order
    return order
  }

  /**
   * @param forget stops counting the actor on this host
   * @param isLast the last host's failed import stays the cause of the `BootFailed`
   */
  async #tryHost(record: ActorRecord, order: SpawnOrder, forget: () => void, isLast: boolean): Promise<Attempt> {
    const { runtime } = this.#options
    const host = targetOf(record)
    const outcome = Promise.withResolvers<Attempt>()
    let isUp = false
    let hostsEnd: string | undefined
    const mayMove = (): boolean => !isUp && this.#reason === undefined
    const placement = randomBytes(PLACEMENT_ID_LENGTH / 2).toString('hex')
    let hasExited: (() => boolean) | undefined
    void watchLocalHost(runtime, host.id).then((watch) => {
      hasExited = watch
    })
    this.#link = new HostLink(
      {
        host,
        placement,
        order,
        dialMs: profiles[runtime.options.profile].dialTimeout,
        openWire: async (signal) => {
          if (host.id === runtime.self.id) return wireToOwnHosting(runtime)
          if (this.#host?.id !== host.id)
            for (const feature of featuresOf(runtime)) await feature.placement?.greet?.(runtime, host, signal)
          return await openSpawnWire(runtime.network, host, signal, (error) =>
            runtime.rpc.reportViolation(host.id, error),
          )
        },
        isBusy: () => runtime.network.liveness.isAlive(host.id) && runtime.network.hasRoute(host.id),
        hasExited: () => hasExited?.() === true,
        abortUnresponsive: async (withinMs) => await runtime.network.abortUnresponsive(host.id, withinMs),
      },
      {
        onAccepted: (pid) => {
          this.#host = { name: host.name, id: host.id }
          this.#pid = pid
        },
        onRefused: (code, why) => {
          forget()
          this.#link = undefined
          outcome.resolve({ failed: why, final: code === 'invalid' })
        },
        onEvent: (event) => {
          if (event.type === 'exited') forget()
          if (event.type === 'givenUp' && mayMove()) {
            hostsEnd = `it stopped the actor: ${event.why}`
            return
          }
          const missing = isLast || !mayMove() ? undefined : missingCodeOf(event)
          if (missing !== undefined) {
            const why = `'${order.name}' did not start on ${showActor(host)}, so the next host is tried: ${missing}`
            runtime.scope.run(() => areaLog('nursery').warn(why))
            hostsEnd = missing
            return
          }
          if (event.type === 'exited' && hostsEnd !== undefined && mayMove())
            return outcome.resolve({ failed: hostsEnd, final: false })
          this.#onEvent(event)
          isUp ||= event.type === 'ready'
          if (isUp || event.type === 'exited') outcome.resolve('settled')
        },
        onPassed: (message) => this.#events.onMessage(message),
        onOutput: (fd, bytes) => this.#output.write(fd, bytes),
        onLost: (how, goneInMs) => {
          forget()
          // Discovery closes connections to a dead actor, but it may never have received this actor's record.
          if (this.#peer !== undefined)
            void runtime.network.abortUnresponsive(this.#peer.id, profiles[runtime.options.profile].dialTimeout)
          const moves = mayMove()
          if (!moves) this.#events.onLost?.(how)
          // Do not start the actor elsewhere while it may still be running on the lost hosting root.
          const onGone = (): void => (moves ? outcome.resolve({ failed: how, final: false }) : this.#exit(how, null))
          void disown(runtime, placement, host.id).then((sinceVouchedMs) => {
            const ms = Math.max(goneInMs, goneAfterMs(order, order.graceMs) - sinceVouchedMs)
            this.#late = startMeshTimer(ms, onGone)
          })
        },
      },
    )
    return await outcome.promise
  }

  #onEvent(event: PlacementEvent): void {
    const host = this.#host?.name ?? ''
    switch (event.type) {
      case 'step':
        this.#events.onStep?.(event.step, `${event.why} (on ${host})`)
        return
      case 'givenUp': {
        const how = `its hosting root ${host} is stopping it: ${event.why}`
        if (hasWhyCode(event, 'hostLeaves')) this.#events.onPlanned?.(how)
        this.#events.onLost?.(how)
        return
      }
      case 'exited':
        if (event.planned !== undefined) this.#events.onPlanned?.(`${event.planned} (on ${host})`)
        this.#events.onMessage({ type: 'cleanUp', unfinished: event.cutOff, isOver: true })
        this.#exit(`${event.how} (on ${host})`, event.code)
        return
      case 'ready':
        this.#onReady(event.target.name, event.target.id)
        this.#events.onMessage(event)
        return
      default:
        this.#events.onMessage(event)
    }
  }

  /** Registers the actor's tree key, so that it and its owner exchange error stacks. */
  #onReady(name: string, id: string): void {
    const { runtime, spec } = this.#options
    if (name !== spec.name || id === runtime.self.id)
      throw new ProtocolError('the hosting root started a different actor from the one requested')
    const { treeKey } = this.#order!
    this.#peer = { id, treeKey }
    runtime.rpc.addPeerKey(id, treeKey)
  }

  #exit(how: string, code: number | null): void {
    if (this.#gone) return
    this.#gone = true
    if (this.#peer !== undefined) this.#options.runtime.rpc.removePeerKey(this.#peer.id)
    this.#output.end()
    this.#events.onExit(how, code)
  }

  #countOn(record: ActorRecord): () => void {
    const { runtime, spec } = this.#options
    const { peerId: host } = record
    const uncount = spec.spread && spreadOf(runtime).count(spec, record)
    const hosts = placedOn.ensure(runtime, () => new Map())
    const placed = hosts.getOrInsert(host, new Set())
    placed.add(this)
    return () => {
      uncount?.()
      placed.delete(this)
      if (placed.size === 0) hosts.delete(host)
    }
  }

  #orderFrom(boot: BootMessage): SpawnOrder {
    const { runtime, spec } = this.#options
    const order: SpawnOrder = {
      owner: { name: runtime.self.name, addresses: runtime.self.addresses.slice(0, recordLimits.addrs) },
      name: boot.name,
      modules: moduleNames(spec.modules),
      statespace: transferable(decode(boot.statespace), 'statespace') as Record<string, unknown>,
      metadata: boot.metadata,
      hasSetup: boot.hasSetup,
      logLevel: boot.logLevel,
      graceMs: boot.graceMs,
      normalGraceMs: boot.graceMs || CANCEL_GRACE_MS,
      drainMs: boot.drainMs,
      bootTimeoutMs: spec.bootTimeoutMs,
      limits: boot.limits,
      treeKey: boot.treeKey,
      stacks: boot.stacks,
      startMethod: boot.startMethod,
      warmActors: boot.warmActors,
      trace: boot.trace,
      ...fromFeatures(runtime, (feature) => feature.placement?.send?.(boot, runtime)),
      ...placementTimes(profiles[runtime.options.profile]),
    }
    const bytes = encode(order).byteLength
    if (bytes > MAX_FRAME_BYTES - ORDER_ROOM)
      throw new LimitExceeded(
        'MAX_FRAME_BYTES',
        `${bytes} bytes is too large for a spawn on another host: pass large data in a call instead`,
      )
    return order
  }
}

/** The error, if the actor failed to boot because its host lacks some of the code. Another host may have it. */
function missingCodeOf(event: PlacementEvent): string | undefined {
  if (event.type !== 'bootFailed' || event.module === undefined) return undefined
  const { cause } = decodeFailure(event.failure)
  return isError(cause) && isMissingCode(cause) ? `${event.module}: ${describeError(cause)}` : undefined
}

function wireToOwnHosting(runtime: ActorRuntime): Wire {
  const open = ownHostings.of(runtime)
  if (open === undefined) throw new Error('this root does not host actors (allowSpawn is off)')
  return open()
}

/** Counts a hosting root's actors: those in the registry, plus this actor's placements that are not registered yet. */
function actorsOn(runtime: ActorRuntime): (host: string) => number {
  const { registry } = runtime.discovery.state
  const known = new Map<string, number>()
  for (const { parent } of registry.actors()) if (parent !== undefined) known.set(parent, (known.get(parent) ?? 0) + 1)
  const own = placedOn.of(runtime)
  return (host) => {
    let count = known.get(host) ?? 0
    for (const { peerId } of own?.get(host) ?? [])
      if (peerId === undefined || registry.get(peerId) === undefined) count += 1
    return count
  }
}

function outputOf({ spec: { name, stdio }, onOutput }: PlacedCarrierOptions): {
  write: (fd: 1 | 2, bytes: Uint8Array) => void
  end: () => void
} {
  if (stdio === 'inherit')
    return { write: (fd, bytes) => void (fd === 1 ? process.stdout : process.stderr).write(bytes), end: () => {} }
  const [stdout, stderr] = [new PassThrough(), new PassThrough()]
  void passOutput(name, stdio, stdout, stderr, onOutput)
  return {
    write: (fd, bytes) => void (fd === 1 ? stdout : stderr).write(bytes),
    end: () => {
      stdout.end()
      stderr.end()
    },
  }
}

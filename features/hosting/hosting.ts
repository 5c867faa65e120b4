import type { OwnMetadata } from '../../discovery/shell/own-metadata.ts'
import type { Network } from '../../node/network/network.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { describeError } from '../../node/errors/errors.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { shortageOf } from '../../node/system/shortage.ts'
import { FrameStream } from '../../rpc/wire/frame-stream.ts'
import { libp2pWire, memoryWires, type Wire } from '../../rpc/wire/wire.ts'
import type { ActorRuntime, LiveNursery } from '../../nursery/runtime/actor-runtime.ts'
import { NurseryRecorder } from '../../nursery/events/report.ts'
import { whyNotStarted } from '../../nursery/process/actor-process.ts'
import { whyOf } from '../../node/errors/why-code.ts'
import { HostedActor } from './hosted-actor.ts'
import { HOSTS_GROUP } from '../../nursery/placement/host-choice.ts'
import type { HostingOptions } from './feature.ts'
import { resolveModule } from './resolve-module.ts'
import { type CheckedOrder, checkOrder } from './spawn-order.ts'
import {
  END,
  type OwnerFrame,
  parseOwnerFrame,
  type RefusalCode,
  REFUSED,
  RESUME,
  SPAWN,
  SPAWN_PROTOCOL,
} from '../../nursery/placement/spawn-protocol.ts'
import { HOST_STOP_GRACE_MS } from '../../nursery/placement/placement-times.ts'
import { ownHostings } from '../../nursery/placement/placed-carrier.ts'
import { codeStoreOf } from '../code/code-host.ts'
import { grantsOfActor } from '../grants/lazy-grants.ts'

/** Timeout for the first frame of a spawn stream. @limit Protocol */
const SPAWN_WAIT_MS = 5_000
/** Maximum streams, across all peers, that have not sent a first frame. Further streams are refused. @limit Protocol */
const MAX_SILENT_SPAWNS = 256
const SHIP_ADVICE = "This host accepts code: set ship: true, or use 'greenroom run --ship <file>'"

/**
 * Joins the group of hosting roots, so that no peer finds this root without it. Requests wait for {@link openHosting}.
 */
export async function offerHosting(network: Network, metadata: OwnMetadata): Promise<void> {
  await network.expect(SPAWN_PROTOCOL)
  metadata.join(HOSTS_GROUP)
}

/** Starts accepting spawn requests in this root. */
export async function openHosting(runtime: ActorRuntime, settings: Required<HostingOptions>): Promise<void> {
  const hosting = new Hosting(runtime, settings)
  ownHostings.set(runtime, () => {
    const [near, far] = memoryWires()
    hosting.accept(far, runtime.self.id)
    return near
  })
  await runtime.network.handle(SPAWN_PROTOCOL, (stream, peer) =>
    hosting.accept(
      libp2pWire(stream, {
        blame: (error) => runtime.rpc.reportViolation(peer, error),
        isPeerAlive: () => runtime.network.liveness.isAlive(peer),
      }),
      peer,
    ),
  )
  hosting.watch()
}

interface Block {
  readonly live: LiveNursery
  readonly empty: PromiseWithResolvers<void>
}

/** Accepts or refuses spawn requests, and tracks the hosted actors. They all end with this root. */
class Hosting {
  readonly #runtime: ActorRuntime
  readonly #settings: Required<HostingOptions>
  /** By placement id. An exited actor stays until its owner has received the exit. */
  readonly #placements = new Map<string, HostedActor>()
  /** Whether each runs shipped code. */
  readonly #running = new Map<HostedActor, boolean>()
  #idleStreams = 0
  #block: Block | undefined

  constructor(runtime: ActorRuntime, settings: Required<HostingOptions>) {
    this.#runtime = runtime
    this.#settings = settings
  }

  /** Stops hosted actors when their owner dies or loses its grant, or this root is cancelled. */
  watch(): void {
    const { discovery, scope } = this.#runtime
    const grants = grantsOfActor(this.#runtime)
    grants.onChange.push(() => {
      for (const [hosted, isShipped] of this.#running) {
        const denial =
          grants.check(hosted.owner, 'spawn') ?? (isShipped ? grants.check(hosted.owner, 'code') : undefined)
        if (denial !== undefined) hosted.giveUp(denial.message, undefined, denial)
      }
    })
    const unlisten = discovery.onEvent((event) => {
      if (event.type !== 'down' && event.type !== 'up') return
      for (const hosted of this.#placements.values()) if (hosted.owner === event.record.peerId) hosted.checkOwner()
    })
    scope.onCancel((reason) => {
      unlisten()
      const why = whyOf('hostLeaves', `(${reason.by}: ${reason.why})`)
      for (const hosted of this.#placements.values()) {
        if (this.#running.has(hosted)) hosted.giveUp(why, HOST_STOP_GRACE_MS, reason)
        else hosted.forget()
      }
    })
  }

  accept(wire: Wire, peer: string): void {
    if (this.#idleStreams >= MAX_SILENT_SPAWNS)
      return wire.abort(new Error('this root has too many idle spawn streams; try again'))
    let hosted: HostedActor | undefined
    let hasRequest = false
    this.#idleStreams += 1
    const stopWaiting = (): void => {
      if (hasRequest) return
      hasRequest = true
      this.#idleStreams -= 1
      timer.stop()
    }
    const stream: FrameStream = new FrameStream(wire, {
      onFrame: (bytes) => {
        const frame = parseOwnerFrame(bytes)
        if (hosted !== undefined) return hosted.receive(frame)
        stopWaiting()
        hosted = outsideScopes(() => this.#onFirstFrame(frame, peer, stream))
      },
      onClose: () => {
        stopWaiting()
        hosted?.detach(stream)
      },
    })
    const abort = (): void => stream.abort(new Error('no spawn request arrived in time'))
    const timer = new LoopTimer(SPAWN_WAIT_MS, abort, wire.isPeerAlive)
  }

  #onFirstFrame(frame: OwnerFrame, peer: string, stream: FrameStream): HostedActor | undefined {
    if (frame.type === SPAWN) return this.#admit(frame.placement, frame.order, peer, stream)
    if (frame.type === RESUME) {
      const hosted = this.#placements.get(frame.placement)
      if (hosted?.owner === peer) {
        hosted.attach(stream, frame.heard)
        return hosted
      }
    }
    // END for an unknown placement needs no refusal: the actor is already gone.
    if (frame.type !== END) refuse(stream, 'unknown', 'this root has no such placement for this owner')
    return undefined
  }

  #admit(placement: string, wire: unknown, peer: string, stream: FrameStream): HostedActor | undefined {
    const { maxActors, maxActorsPerPeer, directory } = this.#settings
    const { scope, actor, drain } = this.#runtime
    const refuseHere = (code: RefusalCode, why: string): undefined => refuse(stream, code, why)
    const denial = grantsOfActor(this.#runtime).check(peer, 'spawn')
    if (denial !== undefined) return refuseHere('denied', denial.message)
    if (scope.cancelled || drain.hasBegun) return refuseHere('leaving', 'it is leaving the mesh')
    if (this.#placements.has(placement)) return refuseHere('invalid', 'this placement id is already in use')
    if (this.#running.size >= maxActors) return refuseHere('full', `it already hosts ${maxActors} actors (maxActors)`)
    const ofPeer = [...this.#running.keys()].filter(({ owner }) => owner === peer).length
    if (ofPeer >= maxActorsPerPeer)
      return refuseHere('full', `it already hosts ${ofPeer} actors for this owner (maxActorsPerPeer)`)
    let code: RefusalCode = 'invalid'
    let release: (() => void) | undefined
    let isShipped = false
    try {
      const order = checkOrder(wire, this.#runtime)
      const codeDenial = order.shipped && grantsOfActor(this.#runtime).check(peer, 'code')
      if (codeDenial !== undefined) return refuseHere('denied', codeDenial.message)
      code = 'module'
      isShipped = order.shipped !== undefined
      const store = order.shipped && codeStoreOf(this.#runtime)
      if (isShipped && store === undefined) return refuseHere(code, 'it accepts no code: start it with --allow-code')
      release = store?.hold(order.shipped!.version)
      const urls = order.modules.map(({ name }) => resolveModule(name, directory, store?.folder))
      code = 'invalid'
      return this.#start(placement, peer, stream, { order, urls }, release)
    } catch (error) {
      release?.()
      if (shortageOf(error) !== undefined) return refuseHere('full', whyNotStarted('process', error))
      const why = `${actor.name}: ${describeError(error).replace(/^InvalidArgument: /, '')}`
      const couldShip = code === 'module' && !isShipped && codeStoreOf(this.#runtime) !== undefined
      return refuseHere(code, couldShip ? `${why}. ${SHIP_ADVICE}` : why)
    }
  }

  #start(
    placement: string,
    owner: string,
    stream: FrameStream,
    { order, urls }: { readonly order: CheckedOrder; readonly urls: readonly string[] },
    releaseCode: (() => void) | undefined,
  ): HostedActor {
    const { live, empty } = this.#open()
    const hosted: HostedActor = new HostedActor(
      {
        runtime: this.#runtime,
        placement,
        owner,
        order,
        urls,
        recorder: live.recorder.open('actor', order.name),
        onExit: () => {
          releaseCode?.()
          this.#running.delete(hosted)
          if (this.#running.size === 0) {
            this.#block = undefined
            empty.resolve()
          }
          if (this.#runtime.scope.cancelled) hosted.forget()
        },
        onForgotten: () => void this.#placements.delete(placement),
      },
      stream,
    )
    this.#placements.set(placement, hosted)
    this.#running.set(hosted, order.shipped !== undefined)
    return hosted
  }

  /** Tracks the hosted actors as a nursery, so that the root waits for them. */
  #open(): Block {
    if (this.#block !== undefined) return this.#block
    const { scope, actor } = this.#runtime
    const live: LiveNursery = { scope, recorder: new NurseryRecorder(actor.name) }
    const empty = Promise.withResolvers<void>()
    void this.#runtime.track(live, async () => await empty.promise)
    this.#block = { live, empty }
    return this.#block
  }
}

function refuse(stream: FrameStream, code: RefusalCode, why: string): undefined {
  stream.send([REFUSED, code, why])
  stream.close()
}

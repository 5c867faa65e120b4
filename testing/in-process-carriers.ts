import { Cancelled, describeError } from '../node/errors/errors.ts'
import { toCancelled, toSentCancel } from '../node/errors/why-code.ts'
import type { Network } from '../node/network/network.ts'
import { areaLog } from '../node/actor/log.ts'
import { MeshSecrets } from '../node/network/security/mesh-secrets.ts'
import { BASE_SCOPE, type CancelScope, currentScope, inherited } from '../node/scopes/cancel-scope.ts'
import { decode } from '../rpc/codec/codec.ts'
import { encodeFailure } from '../rpc/codec/error-codec.ts'
import { importModules } from '../startup/child/import-module.ts'
import type { ActorRuntime } from '../nursery/runtime/actor-runtime.ts'
import { asCrash } from '../nursery/runtime/crash.ts'
import { startRuntime } from '../startup/runtime/start-runtime.ts'
import { ParentRequests } from '../startup/child/parent-requests.ts'
import { type BootMessage, isParentRequest, type ParentMessage } from '../nursery/process/boot-message.ts'
import type { Carrier, CarrierEvents } from '../nursery/process/carrier.ts'
import type { CarrierStarter } from '../nursery/process/carriers.ts'
import type { StartMethod } from '../nursery/events/start-method.ts'
import { eventually } from './eventually.ts'
import { startMemoryNetwork } from './memory-network.ts'
import { trackActor } from './test-actor.ts'

/** Milliseconds to wait for a child's record to reach its parent. */
const KNOWN_TO_PARENT_MS = 5_000

/** Runs one actor's children in this process, under the usual supervision. */
export class InProcessCarriers implements CarrierStarter {
  /** The actor whose children these are, once it has started. */
  parent: ActorRuntime | undefined
  /** A hosting root gets its orders outside any scope, and its children must still run on its machine. */
  readonly machineScope: CancelScope | undefined = inherited(BASE_SCOPE)
  readonly #started = new Set<Carrier>()

  start(_method: StartMethod, _options: unknown, events: CarrierEvents): Carrier {
    const carrier = new InProcessCarrier(this, events, () => this.#started.delete(carrier))
    this.#started.add(carrier)
    return carrier
  }

  tell(message: ParentMessage): void {
    for (const carrier of this.#started) carrier.send(message)
  }
}

/** A real child's record reaches the parent before its `ready` message. This wait keeps that order. */
async function untilKnown(parent: ActorRuntime, { self }: ActorRuntime): Promise<void> {
  const isKnown = (): boolean => parent.scope.cancelled || parent.discovery.state.registry.get(self.id) !== undefined
  await eventually(`'${parent.self.name}' knows '${self.name}'`, isKnown, KNOWN_TO_PARENT_MS)
}

/** Simulates a child's process or thread, including its exit and its death. */
class InProcessCarrier implements Carrier {
  readonly pid = process.pid
  readonly noun = 'thread'
  readonly #carriers: InProcessCarriers
  readonly #onGone: () => void
  readonly #events: CarrierEvents
  #gone = false
  #ending = false
  #self = { name: 'actor', id: '' }
  #network: Network | undefined
  #runtime: ActorRuntime | undefined
  #requests: ParentRequests | undefined
  #boot: Promise<void> | undefined

  constructor(carriers: InProcessCarriers, events: CarrierEvents, onGone: () => void) {
    this.#carriers = carriers
    this.#onGone = onGone
    this.#events = events
  }

  get gone(): boolean {
    return this.#gone
  }

  send(message: ParentMessage): void {
    const scope = this.#carriers.machineScope ?? currentScope()
    if (message.type === 'boot') this.#boot = scope.run(async () => await this.#start(message))
    else if (message.type === 'cancel') void this.#end(toCancelled(message), message.finishMs)
    else if (message.type === 'access') void this.#boot?.then(() => this.#runtime?.applyAccess(message))
    else if (isParentRequest(message)) void this.#runtime?.scope.run(async () => await this.#requests?.handle(message))
  }

  /** Closes the connections first, because a killed process sends nothing more. */
  kill(signal: 'SIGTERM' | 'SIGKILL'): boolean {
    if (this.#gone) return false
    const reason = asCrash(new Cancelled(this.#self.name, `it was killed by ${signal}`))
    this.#ending = true
    void this.#die(reason).then(() => this.#exit(`it was killed by ${signal}`, null))
    return true
  }

  async #start(message: BootMessage): Promise<void> {
    let module: string | undefined
    try {
      const secrets = new MeshSecrets(message.secrets)
      const { identity, network } = await startMemoryNetwork(secrets)
      this.#network = network
      this.#self = { name: message.name, id: identity.peerId }
      this.#events.onMessage({ type: 'identified', id: identity.peerId })
      const namespaces = await importModules(message.modules, (url) => {
        module = url
      })
      const carriers = new InProcessCarriers()
      const runtime = await startRuntime({
        ...message,
        statespace: decode(message.statespace) as Record<string, unknown>,
        secrets,
        modules: namespaces.map((namespace) => ({ namespace })),
        identity,
        runningNetwork: network,
        sharesProcess: true,
        carriers,
        tellParent: (reply) => this.#events.onMessage(reply),
      })
      this.#runtime = runtime
      trackActor(runtime)
      this.#requests = new ParentRequests(runtime, (reply) => this.#events.onMessage(reply))
      runtime.scope.onCancel((reason) => void this.#end(reason))
      carriers.parent = runtime
      if (this.#carriers.parent !== undefined) await untilKnown(this.#carriers.parent, runtime)
      this.#events.onMessage({ type: 'ready', target: runtime.self })
    } catch (error) {
      await this.#network?.stop()
      this.#events.onMessage({ type: 'bootFailed', failure: encodeFailure(error, this.#self, true), module })
      this.#exit('it did not start', 1)
    }
  }

  async #end(reason: Cancelled, finishMs = 0): Promise<void> {
    if (this.#ending) return this.#runtime?.scope.cancel(reason)
    this.#ending = true
    this.#requests?.flush()
    this.#events.onMessage({ type: 'cancelled', ...toSentCancel(reason) })
    await this.#runtime?.drain.finish(reason, finishMs)
    await this.#runtime?.stop(reason)
    this.#exit('it has ended', 0)
  }

  async #die(reason: Cancelled): Promise<void> {
    await this.#boot
    try {
      await this.#network?.stop()
      await this.#runtime?.stop(reason)
    } catch (error) {
      areaLog('testing').warn(`while an actor was killed: ${describeError(error)}`)
    }
  }

  #exit(how: string, code: number | null): void {
    if (this.#gone) return
    this.#gone = true
    this.#onGone()
    this.#events.onExit(how, code)
  }
}

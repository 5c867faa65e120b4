import { Cancelled, describeError } from '../node/errors/errors.ts'
import type { Host } from '../node/network/host.ts'
import { areaLog } from '../node/actor/log.ts'
import { MeshSecrets } from '../node/network/security/mesh-secrets.ts'
import { decode } from '../rpc/codec/codec.ts'
import { encodeFailure } from '../rpc/codec/error-codec.ts'
import { importModule } from '../nursery/child/import-module.ts'
import type { ActorRuntime } from '../nursery/runtime/actor-runtime.ts'
import { startRuntime } from '../nursery/runtime/start-runtime.ts'
import { ParentRequests } from '../nursery/child/parent-requests.ts'
import { type BootMessage, isParentRequest, type ParentMessage } from '../nursery/process/boot-message.ts'
import type { Carrier, CarrierEvents } from '../nursery/process/carrier.ts'
import type { CarrierStarter } from '../nursery/process/carriers.ts'
import type { StartMethod } from '../nursery/events/start-method.ts'
import { eventually } from './eventually.ts'
import { startMemoryHost } from './memory-host.ts'
import { trackActor } from './running-actors.ts'

/** Milliseconds to wait for a child's record to reach its parent. */
const KNOWN_TO_PARENT_MS = 5_000

/** Runs child actors in this process, under the usual supervision. */
export class InProcessCarriers implements CarrierStarter {
  readonly waiting = 0
  /** All actors of the mesh, by peer id. */
  readonly #runtimes = new Map<string, ActorRuntime>()

  /** Tracks an actor until it is cancelled. */
  add(runtime: ActorRuntime): void {
    const { id } = runtime.self
    this.#runtimes.set(id, runtime)
    runtime.scope.onCancel(() => this.#runtimes.delete(id))
  }

  start(_method: StartMethod, _options: unknown, events: CarrierEvents): Carrier {
    return new InProcessCarrier(this, events)
  }

  /** A real child's record reaches the parent before its `ready` message. This wait keeps that order. */
  async untilParentKnows({ self, options }: ActorRuntime): Promise<void> {
    const parent = this.#runtimes.get(options.parent?.id ?? '')
    if (parent === undefined) return
    const isKnown = (): boolean => parent.discovery.state.registry.get(self.id) !== undefined
    await eventually(`'${parent.self.name}' knows '${self.name}'`, isKnown, KNOWN_TO_PARENT_MS)
  }

  /** A private mesh has no secret rotation and no bans to pass on. */
  tell(): void {}

  warmUp(): void {}
  refill(): void {}

  async close(): Promise<void> {}
}

/** Simulates a child's process or thread, including its exit and its death. */
class InProcessCarrier implements Carrier {
  readonly pid = process.pid
  readonly noun = 'thread'
  readonly #carriers: InProcessCarriers
  #events: CarrierEvents
  #gone = false
  #ending = false
  #self = { name: 'actor', id: '' }
  #host: Host | undefined
  #runtime: ActorRuntime | undefined
  #requests: ParentRequests | undefined
  #boot: Promise<void> | undefined

  constructor(carriers: InProcessCarriers, events: CarrierEvents) {
    this.#carriers = carriers
    this.#events = events
  }

  get gone(): boolean {
    return this.#gone
  }

  send(message: ParentMessage): void {
    if (message.type === 'boot') this.#boot = this.#start(message)
    else if (message.type === 'cancel') void this.#end(new Cancelled(message.by, message.why))
    else if (message.type === 'access') this.#runtime?.applyAccess(message)
    else if (isParentRequest(message)) void this.#runtime?.scope.run(async () => await this.#requests?.handle(message))
  }

  listen(events: CarrierEvents): void {
    this.#events = events
  }

  /** Closes the connections first, because a killed process sends nothing more. */
  kill(signal: 'SIGTERM' | 'SIGKILL'): boolean {
    if (this.#gone) return false
    const reason = new Cancelled(this.#self.name, `it was killed by ${signal}`)
    this.#ending = true
    void this.#die(reason).then(() => this.#exit(`it was killed by ${signal}`, null))
    return true
  }

  async #start(message: BootMessage): Promise<void> {
    let module: string | undefined
    try {
      const secrets = new MeshSecrets(message.secrets)
      const { identity, host } = await startMemoryHost(secrets)
      this.#host = host
      this.#self = { name: message.name, id: identity.peerId }
      this.#events.onMessage({ type: 'identified', id: identity.peerId })
      const namespaces: string[] = []
      for (const one of message.modules) {
        module = one.url
        namespaces.push(...(await importModule(one)))
      }
      module = undefined
      const carriers = this.#carriers
      const runtime = await startRuntime({
        ...message,
        statespace: decode(message.statespace) as Record<string, unknown>,
        secrets,
        modules: namespaces.map((namespace) => ({ namespace })),
        identity,
        host,
        sharesProcess: true,
        carriers,
      })
      this.#runtime = runtime
      trackActor(runtime)
      this.#requests = new ParentRequests(runtime, (reply) => this.#events.onMessage(reply))
      runtime.scope.onCancel((reason) => void this.#end(reason))
      carriers.add(runtime)
      await carriers.untilParentKnows(runtime)
      this.#events.onMessage({ type: 'ready', target: runtime.self })
    } catch (error) {
      await this.#host?.stop()
      this.#events.onMessage({ type: 'bootFailed', failure: encodeFailure(error, this.#self, true), module })
      this.#exit('it did not start', 1)
    }
  }

  async #end(reason: Cancelled): Promise<void> {
    if (this.#ending) return
    this.#ending = true
    this.#requests?.flush()
    this.#events.onMessage({ type: 'cancelled', by: reason.by, why: reason.why })
    await this.#runtime?.stop(reason)
    this.#exit('it has ended', 0)
  }

  async #die(reason: Cancelled): Promise<void> {
    await this.#boot
    try {
      await this.#host?.stop()
      await this.#runtime?.stop(reason)
    } catch (error) {
      areaLog('testing').warn(`while an actor was killed: ${describeError(error)}`)
    }
  }

  #exit(how: string, code: number | null): void {
    if (this.#gone) return
    this.#gone = true
    this.#events.onExit(how, code)
  }
}

import { setTimeout as delay } from 'node:timers/promises'
import { parentPort } from 'node:worker_threads'
import { pollUntil } from '../../../node/async/poll-until.ts'
import { GreenroomError } from '../../../node/errors/errors.ts'
import { DIAL_TIMEOUT_MS } from '../../../node/network/connections/dialling.ts'
import {
  circuitOf,
  isExternalAddress,
  isRelayed,
  relayedBy,
  relayIn,
  relayPeerOf,
  withPeer,
} from '../../../node/network/connections/multiaddrs.ts'
import { ask } from '../../../node/network/routes/requests.ts'
import { MeshSecrets } from '../../../node/network/security/mesh-secrets.ts'
import { currentSignal } from '../../../node/scopes/cancel-scope.ts'
import { failAfter, sleep } from '../../../node/scopes/timeouts.ts'
import { type AnyFunction, expose } from '../../../rpc/functions/exposed.ts'
import type { Target } from '../../../rpc/caller/target.ts'
import type { Client } from '../../../rpc/open-client.ts'
import { startDebugNode } from '../debug-node.ts'
import { PortCalls } from '../port-calls.ts'
import {
  type ActorCalls,
  AGENT_NAMESPACE,
  type AgentCalls,
  type AgentConfig,
  type AgentService,
  type AgentTarget,
  TERMINAL_FLAGS,
} from '../protocol.ts'
import type { ProgramTerminal } from '../viewer/program-terminal.ts'
import { captureHeap, captureProfile, captureStack } from './captures.ts'
import { InspectorSession } from './inspector-session.ts'
import { type AgentContext, PauseHold } from './pause-hold.ts'
import { Stops } from './stops.ts'
import { Viewers } from './viewers.ts'

/** Milliseconds for the last viewer's streams to clean up, and for its last reply to leave. */
const LINGER_MS = 100
/** The shortest time between two redraws of the prompt for one actor, in milliseconds. */
const REDRAW_MS = 50

/** The entry of the agent's thread. */
export async function runAgent(config: AgentConfig): Promise<void> {
  const secrets = new MeshSecrets(config.secrets)
  const node = await startDebugNode(config.actor.name, { secret: secrets, listen: 'near', relay: config.relay })
  await new Agent(config, node, secrets).serve()
}

class Agent {
  readonly #context: AgentContext
  readonly #node: Client
  readonly #actor: PortCalls<ActorCalls> | undefined
  readonly #viewers = new Viewers(() => void this.#onIdle())
  readonly #stops: Stops
  #terminal: ProgramTerminal | undefined
  #terminalFlags: Int32Array | undefined
  #admitted = 0

  constructor(config: AgentConfig, node: Client, secrets: MeshSecrets) {
    this.#context = { config, rpc: node.rpc }
    this.#node = node
    const renewSecrets = async (): Promise<void> => secrets.set((await this.#actor?.call('secrets')) ?? secrets.valid())
    if (config.byParent === undefined) this.#actor = new PortCalls(parentPort!, this.#callsOfActor(renewSecrets))
    this.#stops = new Stops(this.#context, this.#actor)
    void node.network.expiredSecrets.renewBy(renewSecrets)
  }

  async serve(): Promise<void> {
    const { network, rpc } = this.#node
    expose({ url: import.meta.url }, { ...this.#service() }, AGENT_NAMESPACE)
    rpc.allow(AGENT_NAMESPACE)
    network.onDisconnect((peer) => this.#viewers.remove(peer))
    const { byParent } = this.#context.config
    if (byParent === undefined) return
    this.#viewers.admit(byParent.viewer)
    this.#viewers.setGrants(byParent.viewer, byParent.grants)
    parentPort!.postMessage(await this.#meet(byParent.meetAt))
  }

  /**
   * Connects to the viewer or its relays, and returns the agent's address, also at those relays. An agent has no record,
   * so nobody could plan a route to it.
   */
  async #meet(meetAt: readonly Target[]): Promise<AgentTarget> {
    const { network } = this.#node
    const addressesAt = async ({ id, addresses }: Target): Promise<string[]> => {
      await network.acceptRelayed()
      await network.connect(id, addresses).catch(async () => await this.#beDialledBy(id))
      const ports = addresses.filter((address) => isExternalAddress(address) && !isRelayed(address))
      return [circuitOf(id), ...ports.map((address) => relayedBy(withPeer(address, id)))]
    }
    const self = this.#node.target()
    const others = meetAt.filter(({ id }) => id !== self.id)
    // The viewer may not need a connection that fails. If it does, its dial fails.
    const relayed = await Promise.all(others.map(async (peer) => await addressesAt(peer).catch(() => [])))
    return { ...self, addresses: [...self.addresses, ...relayed.flat()], meetAt }
  }

  /** Has a relay without a port dial this agent, through the root at which the agent listens. */
  async #beDialledBy(peer: string): Promise<void> {
    const { network } = this.#node
    const { relay } = this.#context.config
    if (relay === undefined) throw new Error('no root relays for this agent')
    const root = await network.reach(relayPeerOf(relayedBy(relay))!, [relay])
    await failAfter(DIAL_TIMEOUT_MS, async () => {
      const { status } = await ask(root, { verb: 'reverse', peer, circuit: true }, currentSignal())
      if (status !== 'ok') throw new Error(`the relay has not dialled this agent: ${status}`)
      // The dialler's handshake ends first.
      await pollUntil(() => network.isConnected(peer))
    })
  }

  #callsOfActor(renewSecrets: () => Promise<void>): AgentCalls {
    return {
      admit: async (viewer, grants, meetAt) => {
        this.#admitted += 1
        this.#viewers.admit(viewer)
        this.#viewers.setGrants(viewer, grants)
        await renewSecrets()
        return await this.#meet(meetAt)
      },
      setGrants: (viewer, grants) => this.#viewers.setGrants(viewer, grants),
      showInTerminal: async (agent) => {
        const self = this.#node.target()
        if (agent === undefined) this.#viewers.admit(self.id)
        await renewSecrets()
        this.#terminal ??= new (await import('../viewer/program-terminal.ts')).ProgramTerminal()
        const target = agent ?? { ...self, meetAt: [] }
        await this.#meet(target.meetAt)
        await this.#terminal.attach(this.#node.rpc.portal(target))
        return self
      },
      shareTerminal: (flags) => {
        this.#terminalFlags = flags
      },
      locate: (stack) => this.#stops.locate(stack),
      stopped: (stop) => this.#stops.add(stop),
      disconnect: (done) => {
        InspectorSession.closeAll()
        this.#terminal?.close()
        Atomics.store(done, 0, 1)
        Atomics.notify(done, 0)
      },
    }
  }

  /** Every function first checks its caller. */
  #service(): AgentService {
    const [viewers, stops, context] = [this.#viewers, this.#stops, this.#context]
    const checked = <F extends AnyFunction>(call: F): F =>
      ((...args: unknown[]): unknown => {
        viewers.caller()
        return call(...args)
      }) as F
    const stream = <Args extends unknown[], T>(open: (...args: Args) => AsyncIterable<T>) =>
      async function* (...args: Args): AsyncGenerator<T> {
        yield* viewers.stream(() => open(...args))
      }
    const record = (what: string): void => stops.record(viewers.caller().admitted, what)
    return {
      renew: checked(() => {}),
      leave: () => viewers.remove(viewers.caller().peer),
      mayPause: () => this.#mayPause(),
      dialBack: async ({ id, addresses }) => {
        viewers.admit(id, viewers.caller().admitted)
        await this.#node.network.connect(id, addresses, currentSignal())
      },
      watch: stream(() => stops.watch(this.#mayPause())),
      writes: stream(() => terminalWrites(this.#terminalFlags)),
      view: checked(stops.view.bind(stops)),
      complete: checked(stops.complete.bind(stops)),
      evaluate: checked(async (stop, frame, code) => {
        record(`evaluate ${code}`)
        return await stops.evaluate(stop, frame, code)
      }),
      answer: checked(async (stop, frame, code) => {
        record(`answer ${code}`)
        return await stops.answer(stop, frame, code)
      }),
      resume: checked(async (stop, how) => {
        if (how === 'retry') record(how)
        stops.resume(stop, how)
      }),
      pause: async () => {
        this.#assertMayPause()
        stops.pause()
      },
      stuck: checked(async () => await captureStack(context)),
      tunnel: stream((messages: AsyncIterable<string>) => {
        this.#assertMayPause()
        return stops.tunnel(messages)
      }),
      profile: stream((ms: number) => captureProfile(context, ms)),
      heap: stream(() => captureHeap(context)),
    }
  }

  #mayPause(): boolean {
    const viewer = this.#viewers.caller().peer
    const { id } = this.#context.config.actor
    return !this.#node.network
      .connections()
      .some(({ peer, address }) => peer === viewer && relayIn(address)?.endsWith(id))
  }

  #assertMayPause(): void {
    if (!this.#mayPause())
      throw new GreenroomError(
        'DEBUG_FAILED',
        'a pause of this root would cut the connection, which it relays: debug it on its own machine',
      )
  }

  async #onIdle(): Promise<void> {
    const admitted = this.#admitted
    await delay(LINGER_MS)
    await PauseHold.released()
    if (this.#actor !== undefined) return this.#actor.notify('idle', admitted)
    InspectorSession.closeAll()
    // In a worker, this ends only the thread.
    process.exit()
  }
}

/** Tells the actor that the prompt is open, for as long as it is read. Yields after the actor has printed. */
async function* terminalWrites(flags: Int32Array | undefined): AsyncGenerator<true> {
  if (flags === undefined) return
  // A count, because the next prompt may open before this stream has ended.
  Atomics.add(flags, TERMINAL_FLAGS.prompts, 1)
  try {
    for (;;) {
      await sleep(REDRAW_MS)
      if (Atomics.exchange(flags, TERMINAL_FLAGS.hasPrinted, 0) === 1) yield true
    }
  } finally {
    Atomics.sub(flags, TERMINAL_FLAGS.prompts, 1)
  }
}

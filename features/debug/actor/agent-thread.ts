import type { Worker } from 'node:worker_threads'
import { targetOf } from '../../../discovery/records/actor-info.ts'
import type { Operator } from '../../../node/actor/actor-events.ts'
import { areaLog } from '../../../node/actor/log.ts'
import { describeError, GreenroomError } from '../../../node/errors/errors.ts'
import { isRelayed } from '../../../node/network/connections/multiaddrs.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { exposeSkipTime } from '../../../node/scopes/clock.ts'
import { Task } from '../../../rpc/callee/task.ts'
import type { Target } from '../../../rpc/caller/target.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { requesterOf } from '../../../nursery/runtime/requester.ts'
import { MAX_HOLD_TARGETS } from '../limits.ts'
import { PortCalls } from '../port-calls.ts'
import {
  type AgentTarget,
  type ActorCalls,
  type AgentCalls,
  INSPECTOR_ENTRY,
  type InspectorEntry,
  type PauseContext,
  type ViewerGrants,
} from '../protocol.ts'
import { grantsOf, recordAct } from './access.ts'
import { shareTerminal } from './share-terminal.ts'
import { startAgent } from './start-agent.ts'
import type { TaskStops } from './task-stops.ts'

/** Milliseconds that an exit waits for the agent to restore the terminal. */
const DISCONNECT_MS = 500

/** The actor's handle on its agent. The thread ends when its last viewer leaves. */
export class AgentThread {
  readonly calls: PortCalls<AgentCalls>
  viewer: 'prompt' | 'devtools' | undefined
  isClosed = false
  readonly #runtime: ActorRuntime
  readonly #worker: Worker
  readonly #stops: TaskStops
  readonly #requesters = new Map<string, Operator>()
  readonly #grants = new Map<string, ViewerGrants | undefined>()
  #unshareTerminal: (() => void) | undefined
  #admitted = 0

  constructor(runtime: ActorRuntime, stops: TaskStops) {
    this.#runtime = runtime
    this.#stops = stops
    this.#worker = startAgent(runtime)
    const served: ActorCalls = {
      setViewer: (viewer) => {
        this.viewer = viewer
        if (viewer !== 'prompt') stops.resumeAll()
      },
      run: async (...args) => await stops.run(...args),
      answer: async (...args) => await stops.answer(...args),
      resume: (stop, verdict) => stops.resume(stop, verdict),
      record: (viewer, what) => this.#record(viewer, what),
      secrets: () => runtime.options.secrets.valid(),
      // A new viewer's admission may have crossed this message.
      idle: (admitted) => {
        if (admitted === this.#admitted) void this.close()
      },
    }
    this.calls = new PortCalls(this.#worker, served)
    this.#worker.on('error', (error) => {
      const why = `the debug agent failed: ${describeError(error)}`
      areaLog('nursery').warn(why)
      void this.close(why)
    })
    const entry: InspectorEntry = {
      keep: (key, frames, closures) => stops.keep(key, { frames, closures }),
      pauseContext: () => pauseContext(runtime),
      record: (viewer, what) => this.#record(viewer, what),
    }
    Object.defineProperty(globalThis, Symbol.for(INSPECTOR_ENTRY), { value: entry, configurable: true })
    exposeSkipTime()
    process.on('exit', this.#disconnect)
  }

  async admit(viewer: string, by: Operator, meetAt: readonly Target[]): Promise<AgentTarget> {
    this.#admitted += 1
    this.#requesters.set(viewer, by)
    return await this.calls.call('admit', viewer, this.#updateGrants(viewer, by), meetAt)
  }

  /** Tells the agent of renewals and revocations. */
  reviewGrants(): void {
    if (this.isClosed) return
    for (const [viewer, by] of this.#requesters) this.calls.notify('setGrants', viewer, this.#updateGrants(viewer, by))
  }

  /** Keeps this process's output off the prompt in the program's terminal, until the agent ends. */
  shareTerminal(): void {
    if (this.#unshareTerminal !== undefined) return
    const flags = new Int32Array(new SharedArrayBuffer(8))
    this.#unshareTerminal = shareTerminal(flags)
    this.calls.notify('shareTerminal', flags)
  }

  async close(why = 'the debug agent has ended'): Promise<void> {
    if (this.isClosed) return
    this.isClosed = true
    this.viewer = undefined
    this.#disconnect()
    this.#unshareTerminal?.()
    this.calls.close(new GreenroomError('DEBUG_FAILED', why))
    this.#stops.resumeAll()
    process.off('exit', this.#disconnect)
    Reflect.deleteProperty(globalThis, Symbol.for(INSPECTOR_ENTRY))
    await this.#worker.terminate()
  }

  #record(viewer: string, what: string): void {
    const { discovery, self } = this.#runtime
    // Only a root's own terminal is a viewer without a request.
    recordAct(this.#runtime, this.#requesters.get(viewer) ?? requesterOf(discovery, self.id), self, what)
  }

  #updateGrants(viewer: string, by: Operator): ViewerGrants | undefined {
    const grants = grantsOf(this.#runtime, by.id, this.#grants.get(viewer))
    this.#grants.set(viewer, grants)
    return grants
  }

  /** Synchronous, for `process.exit()`. With an open session, Node prints that it waits for the debugger. */
  readonly #disconnect = (): void => {
    const done = new Int32Array(new SharedArrayBuffer(4))
    this.calls.notify('disconnect', done)
    Atomics.wait(done, 0, 0, DISCONNECT_MS)
  }
}

/** Lists the actors that may wait for this one: its parent, its connected peers and, for a root, the roots that probe it. */
function pauseContext({ options, discovery, network, self }: ActorRuntime): PauseContext {
  const { registry } = discovery.state
  const connections = network.connections()
  const records = connections.flatMap(({ peer }) => registry.stored(peer)?.record ?? [])
  const others =
    options.parent === undefined
      ? [...records, ...registry.roots()].map(targetOf)
      : [options.parent, ...records.map(targetOf)]
  const targets = new Map(others.map((target) => [target.id, target]))
  // The agent cannot search for a route, so it takes those of the actor.
  for (const { peer, address } of connections) {
    const target = targets.get(peer)
    if (target !== undefined && isRelayed(address))
      targets.set(peer, { ...target, addresses: [address, ...target.addresses] })
  }
  targets.delete(self.id)
  const task = currentScope()
    .lineage()
    .find((scope) => scope instanceof Task)
  return { targets: [...targets.values()].slice(0, MAX_HOLD_TARGETS), call: task && { caller: task.peer, id: task.id } }
}

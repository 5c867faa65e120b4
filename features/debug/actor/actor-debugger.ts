import { isatty } from 'node:tty'
import { runInThisContext } from 'node:vm'
import { areaLog } from '../../../node/actor/log.ts'
import { describeError, GreenroomError } from '../../../node/errors/errors.ts'
import { type CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'
import { isCancellationError } from '../../../node/scopes/cancellation-errors.ts'
import { LoopTimer } from '../../../node/scopes/loop-timer.ts'
import { failAfter } from '../../../node/scopes/timeouts.ts'
import type { PendingCall } from '../../../rpc/caller/pending-call.ts'
import type { Target } from '../../../rpc/caller/target.ts'
import { type DebugHooks, setDebugHooks } from '../../../rpc/debug-hooks.ts'
import { ask, isBuiltin } from '../../../rpc/functions/define-builtin.ts'
import { DEBUG, DEBUG_ENROL } from '../builtins.ts'
import type { AnyFunction, ExposedFunction } from '../../../rpc/functions/exposed.ts'
import type { ActorProcess } from '../../../nursery/process/actor-process.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { requesterOf } from '../../../nursery/runtime/requester.ts'
import { AGENT_START_MS } from '../limits.ts'
import { type AgentTarget, CAPTURE_SCRIPT, type DebugRequest, type Frame } from '../protocol.ts'
import { proveSameUser } from '../same-user.ts'
import type { DebugSettings } from '../settings.ts'
import { unwrapped } from '../viewer/agent-client.ts'
import { authorise, authoriseForChild, recordAct } from './access.ts'
import { AgentThread } from './agent-thread.ts'
import { Holds } from './holds.ts'
import { meetingPoints, startChildAgent } from './start-agent.ts'
import { type Decision, stackOf, TaskStops } from './task-stops.ts'
import { grantsOfActor } from '../../grants/lazy-grants.ts'

type Decide = (error: unknown, args: readonly unknown[]) => Promise<Decision>

/** The program's terminal, as one actor knows it. */
interface Terminal extends Target {
  readonly agent: AgentThread
  /** The next actor on the way to it. The root has none. */
  readonly via?: string
  readonly meetAt?: readonly Target[]
}

/** The part of the debugger that runs in the actor's own thread. */
export class ActorDebugger implements DebugHooks {
  readonly holds: Holds
  readonly #runtime: ActorRuntime
  readonly #settings: DebugSettings
  readonly #stops: TaskStops
  readonly #callSites = new WeakMap<object, Error>()
  readonly #capture = runInThisContext('(key) => { debugger }', CAPTURE_SCRIPT) as (key: object) => void
  #agent: AgentThread | undefined
  #terminal: Terminal | undefined
  /** Set while calls wait for the terminal to attach. */
  #attaching: PromiseWithResolvers<void> | undefined

  constructor(runtime: ActorRuntime, settings: DebugSettings) {
    this.#runtime = runtime
    this.#settings = settings
    this.holds = new Holds(runtime, async (call) => await this.#framesOf(call))
    this.#stops = new TaskStops(runtime, this.holds)
    if (runtime.options.sharesProcess === true) return
    setDebugHooks(this)
    grantsOfActor(runtime).onChange.push(() => this.#agent?.reviewGrants())
    runtime.atEnd(async () => {
      setDebugHooks(undefined)
      await this.#agent?.close()
    })
  }

  get isAttached(): boolean {
    return this.#agent?.isClosed === false
  }

  /** Whether this actor's children stop in the program's terminal. */
  get hasTerminal(): boolean {
    return this.#terminal?.agent.isClosed === false
  }

  /** Implements `debug: true` in a root. */
  async openTerminal(): Promise<void> {
    if (!isatty(0))
      return areaLog('nursery').warn(
        "debug is on, but there is no terminal: actors stop only for 'greenroom debug ACTOR'",
      )
    const runtime = this.#runtime
    const agent = this.#startAgent()
    // The streams of a service that embeds this root are not ours to change.
    if (runtime.options.ownsProcess === true) agent.shareTerminal()
    this.#terminal = { ...(await agent.calls.call('showInTerminal')), agent }
    recordAct(runtime, requesterOf(runtime.discovery, runtime.self.id), runtime.self, 'prompt')
  }

  /** Delays incoming calls until the terminal is attached, so that no breakpoint is missed. */
  expectTerminal(): void {
    this.#attaching = Promise.withResolvers<void>()
    new LoopTimer(AGENT_START_MS, () => this.#stopWaiting()).unref()
    this.#runtime.scope.onCancel(() => this.#stopWaiting())
  }

  /** Attaches the program's terminal to a new child. A child that cannot be debugged runs without it. */
  async enrolChild(child: Target, process: ActorProcess): Promise<void> {
    if (this.#terminal === undefined) return
    const { id, addresses, meetAt } = this.#terminal
    const { rpc, scope, options, self } = this.#runtime
    const isHosted = process.host !== undefined || options.isHosted === true
    const proof = isHosted ? await proveSameUser(options.mesh, self.id) : undefined
    const request: DebugRequest = { purpose: 'prompt', terminal: id, terminalAddresses: addresses, meetAt, proof }
    try {
      await scope.run(failAfter, AGENT_START_MS, () => ask(rpc.portal(child), DEBUG, request))
    } catch (error) {
      if (process.endedFor === undefined)
        areaLog('nursery').warn(`${child.name} runs without the debugger: ${describeError(unwrapped(error))}`)
    }
  }

  /** Serves the built-in `debug`. Returns the address of the agent. */
  async admit(peer: string, given: unknown): Promise<AgentTarget> {
    const runtime = this.#runtime
    const request = await authorise(runtime, this.#settings, peer, given).catch((error: unknown) => {
      // The terminal for which calls wait will not come.
      if (runtime.rpc.isSameTree(peer)) this.#stopWaiting()
      throw error
    })
    const { purpose, as, terminal, terminalAddresses = [] } = request
    if (terminal !== undefined && this.#attaching === undefined)
      throw new GreenroomError('DEBUG_REFUSED', `${runtime.self.name} does not wait for a terminal`)
    const by = requesterOf(runtime.discovery, peer, as)
    recordAct(runtime, by, runtime.self, purpose)
    if (terminal === undefined) return await this.#startAgent().admit(peer, by, meetingPoints(runtime, peer))
    try {
      const viewer = { name: 'the terminal', id: terminal, addresses: terminalAddresses }
      const meetAt = [...(request.meetAt ?? []), ...meetingPoints(runtime, peer, viewer)]
      this.#terminal = { ...viewer, agent: this.#startAgent(), via: peer, meetAt }
      this.#terminal.agent.shareTerminal()
      const agent = await this.#startAgent().admit(terminal, by, meetAt)
      await this.#enrol(agent)
      return agent
    } finally {
      this.#stopWaiting()
    }
  }

  /** Serves the built-in `debugChild`, for a child that does not answer. */
  async admitToChild(peer: string, given: unknown, id: unknown): Promise<Target> {
    const runtime = this.#runtime
    const request = await authorise(runtime, this.#settings, peer, given)
    const child = runtime.children.list().find((one) => one.id === id && one.host === undefined)
    if (child === undefined) throw new GreenroomError('NO_CHILD', `${runtime.self.name} has no child with that peer id`)
    await authoriseForChild(runtime, peer, request, child)
    recordAct(runtime, requesterOf(runtime.discovery, peer, request.as), child, request.purpose)
    return await startChildAgent(runtime, child, peer)
  }

  /** Serves the built-in `debugEnrol`, which passes a descendant's agent up to the terminal. */
  async enrolFor(peer: string, agent: unknown): Promise<void> {
    if (this.#terminal === undefined || this.#runtime.children.find(peer) === undefined)
      throw new GreenroomError(
        'DEBUG_REFUSED',
        'only the actors of a program that runs with debug can use its terminal',
      )
    await this.#enrol(agent as AgentTarget)
  }

  wrap(exposed: ExposedFunction): ExposedFunction {
    if ((this.#agent?.viewer !== 'prompt' && this.#attaching === undefined) || isBuiltin(exposed.id)) return exposed
    const call = catchFailures(exposed, this.#attaching?.promise, async (error, args) => {
      if (this.#agent?.viewer !== 'prompt' || isCancellationError(error, currentScope().reason)) return 'continue'
      return await this.#stops.stop(this.#agent.calls, error, args)
    })
    return { ...exposed, call }
  }

  onCall(peer: string, functionId: string, scope: CancelScope, call: object): void {
    // The timeouts of other calls, such as pings, go on during a stop.
    if (!this.#runtime.rpc.builtins.runsUserCode(functionId)) return
    if (this.#agent?.viewer === 'prompt' && this.#runtime.options.stacks !== 'none')
      this.#callSites.set(call, new Error())
    this.holds.onCall(peer, scope, call)
  }

  isPaused(peer: string): boolean {
    return this.holds.isPaused(peer)
  }

  breakpoint(): Promise<void> | undefined {
    const agent = this.#agent
    if (agent?.viewer === undefined) return undefined
    const site = new Error()
    // For DevTools, the agent steps out to the caller. For a prompt, it keeps the frames and resumes at once.
    this.#capture(site)
    return agent.viewer === 'prompt' ? this.#stops.stop(agent.calls, site).then(() => {}) : Promise.resolve()
  }

  async untilResumed(): Promise<void> {
    await this.#stops.untilResumed()
  }

  #startAgent(): AgentThread {
    if (this.#agent?.isClosed === false) return this.#agent
    // A paused hosting root cannot renew the leases of the actors that it hosts.
    for (const { carrier } of this.#runtime.children.list()) carrier.killAfter?.(undefined)
    this.#agent = new AgentThread(this.#runtime, this.#stops)
    return this.#agent
  }

  #stopWaiting(): void {
    this.#attaching?.resolve()
    this.#attaching = undefined
  }

  async #enrol(agent: AgentTarget): Promise<void> {
    if (!this.hasTerminal) return
    const via = this.#terminal?.via
    if (via === undefined) await this.#agent?.calls.call('showInTerminal', agent)
    else await ask(this.#runtime.rpc.portal({ name: 'its owner', id: via, addresses: [] }), DEBUG_ENROL, agent)
  }

  /** A stream, or a call that first had to connect, is known by its scope. */
  async #framesOf(call: PendingCall): Promise<readonly Frame[]> {
    const [site] = [call, ...(call.scope?.lineage() ?? [])].flatMap((key) => this.#callSites.get(key) ?? [])
    return (await this.#agent?.calls.call('locate', stackOf(site)).catch(() => undefined)) ?? []
  }
}

/**
 * Wraps an exposed function so that `decide` can retry or answer a failed call. A stream is retried from its start, and
 * an answer becomes its last item.
 *
 * @param ready delays the call until the terminal is attached
 */
function catchFailures({ kind, call }: ExposedFunction, ready: Promise<void> | undefined, decide: Decide): AnyFunction {
  if (kind === 'stream')
    return async function* (...args: unknown[]): AsyncGenerator<unknown, unknown> {
      await ready
      for (;;) {
        try {
          return yield* call(...args) as AsyncIterable<unknown>
        } catch (error) {
          const decision = await decide(error, args)
          if (decision === 'continue') throw error
          if (decision !== 'retry') return yield decision.answer
        }
      }
    }
  return async (...args: unknown[]): Promise<unknown> => {
    if (ready !== undefined) await ready
    for (;;) {
      try {
        return await call(...args)
      } catch (error) {
        const decision = await decide(error, args)
        if (decision === 'continue') throw error
        if (decision !== 'retry') return decision.answer
      }
    }
  }
}

import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { runInNewContext, runInThisContext } from 'node:vm'
import { areaLog } from '../../../node/actor/log.ts'
import { describeError } from '../../../node/errors/errors.ts'
import { isError } from '../../../node/errors/is-error.ts'
import { CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'
import { transferable } from '../../../rpc/codec/transferable.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { EVALUATE_MS, MAX_STOPPED_TASKS } from '../limits.ts'
import type { PortCalls } from '../port-calls.ts'
import {
  type AgentCalls,
  type Evaluated,
  FRAME_CLOSURE,
  type FrameClosure,
  type RawStack,
  type ScopedFrame,
  type Stop,
  type Verdict,
} from '../protocol.ts'
import type { Holds } from './holds.ts'

export type Decision = Verdict | { readonly answer: unknown }

interface KeptFrames {
  readonly frames: readonly ScopedFrame[]
  readonly closures: readonly FrameClosure[]
}

interface StoppedTask {
  readonly scope: CancelScope
  readonly closures: readonly FrameClosure[]
  readonly args: readonly unknown[] | undefined
  readonly error: unknown
  readonly decision: PromiseWithResolvers<Decision>
}

export function stackOf(error: unknown): RawStack {
  return { text: isError(error) ? String(error.stack) : '', isMapped: process.sourceMapsEnabled }
}

/** The tasks that wait at a prompt while their actor goes on. Expressions run in closures that were taken from their frames. */
export class TaskStops {
  readonly #runtime: ActorRuntime
  readonly #holds: Holds
  readonly #kept = new WeakMap<object, KeptFrames>()
  readonly #stopped = new Map<string, StoppedTask>()
  readonly #globalClosure = runInThisContext(FRAME_CLOSURE) as FrameClosure
  #hasWarned = false

  constructor(runtime: ActorRuntime, holds: Holds) {
    this.#runtime = runtime
    this.#holds = holds
  }

  /** Stores the frames of a throw under the error. A rethrow does not replace them. */
  keep(error: object, kept: KeptFrames): void {
    this.#kept.getOrInsert(error, kept)
  }

  /** Stops the current task until the viewer decides. @param args those of the failed call; none at a breakpoint */
  async stop(agent: PortCalls<AgentCalls>, error: unknown, args?: readonly unknown[]): Promise<Decision> {
    if (this.#isFull()) return 'continue'
    const id = randomUUID()
    const scope = currentScope()
    const kept = this.#kept.get(error as object)
    this.#kept.delete(error as object)
    const decision = Promise.withResolvers<Decision>()
    // Expressions must work even if the task has been cancelled.
    const beside = CancelScope.beside(scope)
    this.#stopped.set(id, { scope: beside, closures: kept?.closures ?? [], args, error: args && error, decision })
    const hold = this.#holds.holdTask(scope)
    let unlink: (() => void) | undefined
    try {
      const { self } = this.#runtime
      const stop: Stop = {
        id,
        kind: args === undefined ? 'breakpoint' : 'error',
        title: args === undefined ? 'breakpoint' : describeError(error),
        actor: { name: self.name, id: self.id },
        host: hostname(),
        frames: kept?.frames ?? (await agent.call('locate', stackOf(error)).catch(() => [])),
        ...(await hold.report),
      }
      if (this.#stopped.has(id)) {
        agent.notify('stopped', stop)
        unlink = scope.onCancel(({ by, why }) => agent.notify('stopped', { ...stop, cancel: `by ${by}: ${why}` }))
      }
      return await decision.promise
    } finally {
      unlink?.()
      this.#stopped.delete(id)
      beside.cancel('the task has continued')
      void hold.release()
    }
  }

  /** Evaluates in a frame. Without that stop or frame, it evaluates in the global scope. */
  async run(stop: string, frame: number, expression: string): Promise<Evaluated> {
    const task = this.#stopped.get(stop)
    const closure = task?.closures[frame] ?? this.#globalClosure
    const evaluate = (): unknown => closure(expression, this.#runtime.actor, task?.args, task?.error)
    const bounded = (): unknown =>
      runInNewContext('evaluate()', { evaluate }, { timeout: EVALUATE_MS, displayErrors: false })
    try {
      return { value: await (task?.scope ?? this.#runtime.scope).run(bounded) }
    } catch (error) {
      return { error: describeError(error) }
    }
  }

  /** Ends a failed call with a value. After a mistake, the task stays stopped. */
  async answer(stop: string, frame: number, expression: string): Promise<Evaluated> {
    const result = await this.run(stop, frame, expression)
    if ('error' in result) return result
    try {
      transferable(result.value, 'the answer')
    } catch (error) {
      return { error: describeError(error) }
    }
    this.resume(stop, { answer: result.value })
    return { value: undefined }
  }

  resume(stop: string, decision: Decision): void {
    this.#stopped.get(stop)?.decision.resolve(decision)
    this.#stopped.delete(stop)
  }

  resumeAll(): void {
    for (const stop of this.#stopped.keys()) this.resume(stop, 'continue')
  }

  async untilResumed(): Promise<void> {
    for (const { decision } of this.#stopped.values()) await decision.promise
  }

  #isFull(): boolean {
    const isFull = this.#stopped.size >= MAX_STOPPED_TASKS
    if (isFull && !this.#hasWarned)
      areaLog('nursery').warn(`${MAX_STOPPED_TASKS} tasks wait for the debugger, so further ones do not stop`)
    this.#hasWarned = isFull
    return isFull
  }
}

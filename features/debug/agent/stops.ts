import { hostname } from 'node:os'
import { GreenroomError } from '../../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../../node/scopes/cancel-scope.ts'
import { NOTHING_HELD } from '../hold-sender.ts'
import type { PortCalls } from '../port-calls.ts'
import type { ActorCalls, Evaluated, Frame, FrameView, RawStack, Step, Stop, Verdict } from '../protocol.ts'
import { awaits, isIdentifier, localsOf, propertiesAt, textOf, valueOf } from './expressions.ts'
import type { AgentContext } from './pause-hold.ts'
import { PromptSession } from './prompt-session.ts'
import { tunnel } from './tunnel.ts'

/** The stops of one actor. They go to the newest prompt, and end when the last prompt leaves. */
export class Stops {
  readonly #context: AgentContext
  readonly #actor: PortCalls<ActorCalls> | undefined
  readonly #running: Stop
  readonly #stops = new Map<string, Stop>()
  readonly #prompts: { readonly mayPause: boolean }[] = []
  #session: PromptSession | undefined
  #hasDevTools = false
  #changed = Promise.withResolvers<void>()

  constructor(context: AgentContext, actor: PortCalls<ActorCalls> | undefined) {
    this.#context = context
    this.#actor = actor
    this.#running = {
      id: 'running',
      kind: 'running',
      title: 'running',
      actor: context.config.actor,
      host: hostname(),
      frames: [],
      ...NOTHING_HELD,
    }
  }

  async *watch(mayPause: boolean): AsyncGenerator<readonly Stop[]> {
    if (this.#hasDevTools) throw this.#busy()
    const prompt = { mayPause }
    this.#prompts.push(prompt)
    try {
      await untilCancelled(currentScope(), this.#update())
      if (this.#actor === undefined && mayPause) this.pause()
      for (;;) {
        const { promise } = this.#changed
        yield this.#prompts.at(-1) === prompt ? [...this.#stops.values(), this.#running] : [this.#running]
        await untilCancelled(currentScope(), promise)
      }
    } finally {
      this.#prompts.splice(this.#prompts.indexOf(prompt), 1)
      void this.#update()
    }
  }

  /** Prompts stand back during a DevTools session, because both would react to the same pauses. */
  async *tunnel(messages: AsyncIterable<string>): AsyncGenerator<string> {
    if (this.#hasDevTools || this.#stops.size > 0) throw this.#busy()
    this.#hasDevTools = true
    try {
      void this.#update()
      yield* tunnel(this.#context, messages)
    } finally {
      this.#hasDevTools = false
      void this.#update()
    }
  }

  add(stop: Stop): void {
    // The notice of a cancel may have crossed the task's resumption.
    if (this.#session === undefined || (stop.cancel !== undefined && !this.#stops.has(stop.id))) return
    this.#stops.set(stop.id, stop)
    this.#announce()
  }

  locate(stack: RawStack): Frame[] {
    return this.#session?.sources.framesIn(stack) ?? []
  }

  async view(id: string, index: number, radius: number): Promise<FrameView> {
    const { frames, kind } = this.#find(id)
    const frame = frames[index]
    const locals = await this.#run(id, index, localsOf(frame?.locals ?? (kind === 'error' ? ['$args'] : [])))
    const excerpt = (frame && this.#session?.sources.excerpt(frame, radius)) ?? { source: [], firstLine: 1 }
    return { ...excerpt, locals: 'value' in locals ? (locals.value as FrameView['locals']) : [] }
  }

  async evaluate(id: string, frame: number, code: string): Promise<Evaluated> {
    if (this.#find(id).kind === 'pause' && awaits(code))
      return {
        error: "promises cannot settle while the actor is paused: use 'await breakpoint()' instead of 'debugger'",
      }
    return await this.#run(id, frame, textOf(code))
  }

  async complete(id: string, index: number, path: readonly string[]): Promise<string[]> {
    const { locals = [], outer = [] } = this.#find(id).frames[index] ?? {}
    const found = await this.#run(id, index, propertiesAt(path))
    const names = [
      ...(path.length === 0 ? [...locals, ...outer] : []),
      ...('value' in found ? (found.value as string[]) : []),
    ]
    return names.filter(isIdentifier)
  }

  async answer(id: string, frame: number, code: string): Promise<Evaluated> {
    if (this.#find(id).kind !== 'error' || this.#actor === undefined)
      return { error: 'only a failed call can be answered' }
    const result = await this.#actor.call('answer', id, frame, valueOf(code))
    if ('value' in result) this.#remove(id)
    return result
  }

  resume(id: string, how: Verdict | Step): void {
    if (this.#find(id).kind === 'pause')
      return this.#session?.resume(how === 'continue' || how === 'retry' ? undefined : how)
    this.#actor?.notify('resume', id, how === 'retry' ? how : 'continue')
    this.#remove(id)
  }

  pause(): void {
    this.#session?.pause()
  }

  /** Records a viewer's act in the actor, ahead of any expression that is sent afterwards. */
  record(viewer: string, what: string): void {
    if (this.#actor === undefined) return
    if (this.#session?.paused === undefined) this.#actor.notify('record', viewer, what)
    else this.#session.record(viewer, what)
  }

  async #run(id: string, frame: number, expression: string): Promise<Evaluated> {
    const paused = this.#session?.paused
    if (paused?.id === id) return await paused.stack.run(frame, expression)
    if (this.#actor === undefined)
      return { error: "this actor was attached while it was stuck: 'pause' it first, or attach again" }
    return await untilCancelled(currentScope(), this.#actor.call('run', id, frame, expression))
  }

  #find(id: string): Stop {
    const stop = id === this.#running.id ? this.#running : this.#stops.get(id)
    if (stop === undefined) throw new GreenroomError('DEBUG_FAILED', 'the actor has already continued')
    return stop
  }

  #remove(id: string): void {
    this.#stops.delete(id)
    this.#announce()
  }

  #announce(): void {
    this.#changed.resolve()
    this.#changed = Promise.withResolvers<void>()
  }

  /** Opens or closes the inspector session to match the viewers. */
  async #update(): Promise<void> {
    this.#announce()
    if (this.#hasDevTools || this.#prompts.length === 0) {
      this.#session?.close()
      this.#session = undefined
      this.#stops.clear()
      return this.#actor?.notify('setViewer', this.#hasDevTools ? 'devtools' : undefined)
    }
    this.#session ??= new PromptSession(this.#context, {
      mayPause: () => this.#prompts.at(-1)?.mayPause === true,
      onPaused: (stop) => this.add(stop),
      onResumed: (id) => this.#remove(id),
    })
    const session = this.#session
    await session.ready
    if (this.#session === session) this.#actor?.notify('setViewer', 'prompt')
  }

  #busy(): GreenroomError {
    return new GreenroomError(
      'DEBUG_FAILED',
      `another debugger is using ${this.#context.config.actor.name}: leave that one first`,
    )
  }
}

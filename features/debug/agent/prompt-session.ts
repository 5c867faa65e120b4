import { randomUUID } from 'node:crypto'
import type { Debugger, Runtime } from 'node:inspector'
import { hostname } from 'node:os'
import { MAX_KEPT_THROWS } from '../limits.ts'
import { CAPTURE_SCRIPT, INSPECTOR_ENTRY, type Step, type Stop } from '../protocol.ts'
import { InspectorSession } from './inspector-session.ts'
import { type AgentContext, PauseHold } from './pause-hold.ts'
import { PausedFrames, UNTIL_RESUME } from './paused-frames.ts'
import { Sources } from './sources.ts'

const STEPS: Readonly<Record<Step, string>> = { step: 'stepInto', next: 'stepOver', out: 'stepOut' }
const SECOND_MS = 1_000

interface SessionEvents {
  mayPause(): boolean
  onPaused(stop: Stop): void
  onResumed(stop: string): void
}

/** The inspector session behind a prompt. It keeps the frames of throws and breakpoints, and reports pauses. */
export class PromptSession {
  readonly sources: Sources
  readonly ready: Promise<unknown>
  paused: { readonly id: string; readonly stack: PausedFrames; readonly hold: PauseHold } | undefined
  readonly #context: AgentContext
  readonly #events: SessionEvents
  readonly #session: InspectorSession
  #throws = { since: 0, count: 0 }
  #throwTimer: NodeJS.Timeout | undefined
  #stepTimer: NodeJS.Timeout | undefined
  #isSkipping = false
  #isInterrupting = false

  constructor(context: AgentContext, events: SessionEvents) {
    this.#context = context
    this.#events = events
    this.sources = new Sources(context.config)
    const session = new InspectorSession(context.config.threadId)
    this.#session = session
    session.onEvent = ({ method, params }) => {
      if (method === 'Debugger.scriptParsed') this.sources.add(params as Debugger.ScriptParsedEventDataType)
      else if (method === 'Debugger.resumed') this.#endPause()
      else if (method === 'Debugger.paused')
        this.#onPaused(params as Debugger.PausedEventDataType).catch(() => this.resume())
    }
    this.ready = session.post('Debugger.enable', { maxScriptsCacheSize: 0 }).catch(() => {})
    this.#watchThrows()
  }

  /** Pauses at the next statement of the user's code. */
  pause(): void {
    // A stuck actor may never leave the package or the part of Node that it is in.
    if (this.#context.config.byParent === undefined) this.#skip(this.sources.skippedFrom(''))
    this.#isInterrupting = this.paused === undefined
    this.#session.send('Debugger.pause', {})
  }

  resume(step?: Step): void {
    if (step !== undefined) {
      const top = this.paused?.stack.frames[0]
      this.#skip(this.sources.skippedFrom(top === undefined ? '' : this.sources.fileOf(top)))
      // The pause at a caught error would end the step.
      this.#ignoreThrows()
    } else if (this.paused !== undefined) this.#watchThrows()
    this.paused?.hold.skipTime()
    this.#session.send(`Debugger.${step === undefined ? 'resume' : STEPS[step]}`, {})
    this.#endPause()
  }

  /** Records an act during a pause. The thread reads no messages then, and may die before it resumes. */
  record(viewer: string, what: string): void {
    const expression = `globalThis[Symbol.for('${INSPECTOR_ENTRY}')].record(...${JSON.stringify([viewer, what])})`
    this.#session.send('Runtime.evaluate', { expression, silent: true, objectGroup: UNTIL_RESUME })
  }

  close(): void {
    clearTimeout(this.#throwTimer)
    this.paused?.hold.skipTime()
    this.#session.close()
    this.#endPause()
  }

  async #onPaused({ callFrames, reason, data }: Debugger.PausedEventDataType): Promise<void> {
    const stack = new PausedFrames(this.#session, this.sources, callFrames)
    const [top] = callFrames
    clearTimeout(this.#stepTimer)
    if (this.#isSkipping) this.#skip([])
    const isThrow = reason === 'exception' || reason === 'promiseRejection'
    const isBreakpoint = top !== undefined && this.sources.fileOf(top) === CAPTURE_SCRIPT
    // These pauses belong to the actor's own agent, which resumes them.
    if ((isThrow || isBreakpoint) && this.#context.config.byParent !== undefined) return
    if (isThrow) {
      this.#countThrow()
      await stack.keepUnder((data as Runtime.RemoteObject | undefined)?.objectId)
    } else if (isBreakpoint) {
      const params = { callFrameId: top.callFrameId, expression: 'key', objectGroup: UNTIL_RESUME }
      const { result } = await this.#session.post<Runtime.EvaluateReturnType>('Debugger.evaluateOnCallFrame', params)
      await stack.keepUnder(result.objectId)
    } else if (this.#isInterrupting && this.#context.config.byParent !== undefined) {
      // A hot loop runs optimised code, whose variables are only copies. One step returns it to the interpreter.
      this.#isInterrupting = false
      // The step may never end, as in a regular expression.
      this.#stepTimer = setTimeout(() => this.#session.send('Debugger.pause', {}), SECOND_MS)
      return this.#session.send('Debugger.stepInto', {})
    } else if (this.#events.mayPause()) return await this.#reportPause(stack)
    this.resume()
  }

  async #reportPause(stack: PausedFrames): Promise<void> {
    const id = randomUUID()
    const hold = new PauseHold(this.#context, this.#session)
    this.paused = { id, stack, hold }
    const [frames, report] = await Promise.all([stack.describe(), hold.report])
    const { actor } = this.#context.config
    if (this.paused?.id === id)
      this.#events.onPaused({ id, kind: 'pause', title: 'paused', actor, host: hostname(), frames, ...report })
  }

  #endPause(): void {
    const { paused } = this
    if (paused === undefined) return
    this.paused = undefined
    paused.hold.release()
    this.#events.onResumed(paused.id)
  }

  /** Only while stepping, because V8 does not report throws in skipped scripts. */
  #skip(patterns: readonly string[]): void {
    this.#isSkipping = patterns.length > 0
    this.#session.send('Debugger.setBlackboxPatterns', { patterns })
  }

  #countThrow(): void {
    const now = performance.now()
    if (now - this.#throws.since > SECOND_MS) this.#throws = { since: now, count: 0 }
    this.#throws.count++
    if (this.#throws.count >= MAX_KEPT_THROWS) this.#ignoreThrows()
  }

  /** The library catches every error of an exposed function, so `uncaught` would never fire. */
  #watchThrows(): void {
    if (this.#context.config.byParent === undefined)
      this.#session.send('Debugger.setPauseOnExceptions', { state: 'all' })
  }

  #ignoreThrows(): void {
    this.#session.send('Debugger.setPauseOnExceptions', { state: 'none' })
    clearTimeout(this.#throwTimer)
    this.#throwTimer = setTimeout(() => this.#watchThrows(), SECOND_MS)
  }
}

import type { Debugger, Runtime } from 'node:inspector'
import { EVALUATE_MS } from '../limits.ts'
import { type Evaluated, FRAME_CLOSURE, INSPECTOR_ENTRY, type ScopedFrame } from '../protocol.ts'
import { isIdentifier } from './expressions.ts'
import type { Inspector } from './inspector-session.ts'
import type { Sources } from './sources.ts'

const LOCAL_SCOPES = new Set(['local', 'block', 'catch'])
/** V8 releases the objects of this group when the thread resumes. */
export const UNTIL_RESUME = 'backtrace'

/** The user's frames of a paused thread. */
export class PausedFrames {
  readonly frames: readonly Debugger.CallFrame[]
  readonly #top: Debugger.CallFrame | undefined
  readonly #session: Inspector
  readonly #sources: Sources

  constructor(session: Inspector, sources: Sources, all: readonly Debugger.CallFrame[]) {
    this.#top = all[0]
    this.#session = session
    this.#sources = sources
    this.frames = sources.select(all, (frame) => sources.fileOf(frame))
  }

  async describe(): Promise<ScopedFrame[]> {
    return await Promise.all(
      this.frames.map(async (frame) => {
        const scopes = frame.scopeChain.filter(({ type }) => type !== 'global' && type !== 'with')
        const [locals, outer] = await Promise.all([
          this.#namesIn(scopes.filter(({ type }) => LOCAL_SCOPES.has(type))),
          this.#namesIn(scopes.filter(({ type }) => !LOCAL_SCOPES.has(type))),
        ])
        if (frame.this.objectId !== undefined && frame.this.className !== 'global') locals.push('this')
        return { ...this.#sources.frameOf(frame), locals, outer }
      }),
    )
  }

  /** Evaluates in a frame, or in the global scope if there is none. */
  async run(frame: number, expression: string): Promise<Evaluated> {
    const own = this.frames[frame]
    const params = {
      // During a pause, `Runtime.evaluate` ignores its timeout, so the top frame stands in.
      callFrameId: (own ?? this.#top)?.callFrameId,
      // An indirect eval cannot see or change the variables of Node or the library.
      expression: own === undefined ? `(0, eval)(${JSON.stringify(expression)})` : expression,
      returnByValue: true,
      silent: true,
      timeout: EVALUATE_MS,
      objectGroup: UNTIL_RESUME,
    }
    try {
      const { result, exceptionDetails } = await this.#session.post<Runtime.EvaluateReturnType>(
        'Debugger.evaluateOnCallFrame',
        params,
      )
      if (exceptionDetails === undefined) return { value: result.value }
      const { description, value } = exceptionDetails.exception ?? result
      return { error: (description ?? String(value)).split('\n    at ')[0]! }
    } catch (error) {
      return { error: (error as Error).message }
    }
  }

  /** Stores a closure of each frame in the actor, under an object such as the thrown error. */
  async keepUnder(objectId: string | undefined): Promise<void> {
    if (objectId === undefined || this.frames.length === 0) return
    const closures = this.frames.map(async ({ callFrameId }) => {
      const params = { callFrameId, expression: FRAME_CLOSURE, objectGroup: UNTIL_RESUME }
      const { result } = await this.#session.post<Runtime.EvaluateReturnType>('Debugger.evaluateOnCallFrame', params)
      return { objectId: result.objectId }
    })
    const [frames, ...references] = await Promise.all([this.describe(), ...closures])
    await this.#session.post('Runtime.callFunctionOn', {
      objectId,
      functionDeclaration: `function (frames, ...closures) { globalThis[Symbol.for('${INSPECTOR_ENTRY}')].keep(this, frames, closures) }`,
      arguments: [{ value: frames }, ...references],
    })
  }

  /** Asks only for names, because `Runtime.getProperties` would copy every string in full. */
  async #namesIn(scopes: readonly Debugger.Scope[]): Promise<string[]> {
    const lists = scopes.map(async ({ object: { objectId } }) => {
      const params = { objectId, functionDeclaration: 'function () { return Object.keys(this) }', returnByValue: true }
      const { result } = await this.#session.post<Runtime.EvaluateReturnType>('Runtime.callFunctionOn', params)
      return result.value as string[]
    })
    return [...new Set((await Promise.all(lists)).reverse().flat())].filter(isIdentifier)
  }
}

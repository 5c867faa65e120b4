import type { Runtime } from 'node:inspector'
import { processTime, SKIP_TIME } from '../../../node/scopes/clock.ts'
import type { Rpc } from '../../../rpc/rpc.ts'
import { HoldSender, mergeReports, type RenewedHold, renewHold } from '../hold-sender.ts'
import { type AgentConfig, type HoldReport, INSPECTOR_ENTRY, type PauseContext } from '../protocol.ts'
import type { InspectorSession } from './inspector-session.ts'

export interface AgentContext {
  readonly config: AgentConfig
  readonly rpc: Rpc
}

const releasing = new Set<Promise<void>>()

/** Makes the mesh and the actor's own clock wait for one pause of the actor's thread. */
export class PauseHold {
  readonly report: Promise<HoldReport>
  readonly #session: InspectorSession
  readonly #since = processTime()
  readonly #hold: Promise<RenewedHold>

  /** Resolves when all releases so far are delivered. */
  static async released(): Promise<void> {
    await Promise.all(releasing)
  }

  constructor(context: AgentContext, session: InspectorSession) {
    this.#session = session
    this.#hold = this.#start(context)
    this.report = this.#hold.then(({ report }) => report)
  }

  /** Takes the pause so far off the actor's clock. Call it before a resume, or overdue deadlines fire at once. */
  skipTime(): void {
    this.#session.send('Runtime.evaluate', { expression: `globalThis[Symbol.for('${SKIP_TIME}')]?.(${this.#since})` })
  }

  release(): void {
    const released = this.#hold.then(async (hold) => await hold.release()).finally(() => releasing.delete(released))
    releasing.add(released)
  }

  async #start({ config: { actor, byParent }, rpc }: AgentContext): Promise<RenewedHold> {
    const expression = `globalThis[Symbol.for('${INSPECTOR_ENTRY}')]?.pauseContext()`
    const reply = await this.#session
      .post<Runtime.EvaluateReturnType>('Runtime.evaluate', { expression, returnByValue: true })
      .catch(() => undefined)
    const { targets, call } = (reply?.result.value ?? { targets: byParent ? [byParent.parent] : [] }) as PauseContext
    const sender = new HoldSender(rpc)
    return renewHold(
      actor.id,
      async (round) =>
        await mergeReports(targets.map((to) => sender.send(to, round, { type: 'paused', via: actor.id, call }))),
      async (round) => await sender.release(round),
    )
  }
}

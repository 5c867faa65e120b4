import type { Stop } from '../protocol.ts'
import type { AgentClient } from './agent-client.ts'

/** Milliseconds for which a stepping actor keeps the prompt. */
const STEP_WAIT_MS = 4_000

/** A stop that has the prompt, or waits for it. */
export interface QueuedStop {
  readonly agent: AgentClient
  stop: Stop
  /** Set once the user has resumed the stop. The agent may report that a little later. */
  isDone: boolean
}

/** Decides which of the stops of several actors has the prompt: first come, first served. */
export class PromptQueue {
  onChange = (): void => {}
  #stops: QueuedStop[] = []
  #stepping: { readonly agent: AgentClient; readonly timer: NodeJS.Timeout } | undefined

  /** The stops that wait, including the current one. */
  get waiting(): QueuedStop[] {
    return this.#stops.filter(({ isDone, stop }) => !isDone && stop.kind !== 'running')
  }

  get isStepping(): boolean {
    return this.#stepping !== undefined
  }

  get current(): QueuedStop | undefined {
    if (this.isStepping) return undefined
    const { waiting } = this
    const [first] = waiting
    // A paused actor cannot evaluate for its stopped tasks, so its pause goes first.
    const pause = waiting.find(({ agent, stop }) => agent === first?.agent && stop.kind === 'pause')
    return pause ?? first ?? this.#stops.find(({ stop }) => stop.kind === 'running')
  }

  /** Replaces the stops of one agent. */
  update(agent: AgentClient, stops: readonly Stop[]): void {
    this.#stops = this.#stops.filter(
      (queued) => queued.agent !== agent || stops.some(({ id }) => id === queued.stop.id),
    )
    for (const stop of stops) {
      const known = this.#stops.find((queued) => queued.agent === agent && queued.stop.id === stop.id)
      if (known !== undefined) known.stop = stop
      else if (this.#stepping?.agent === agent) {
        this.#stops.unshift({ agent, stop, isDone: false })
        this.#endStep()
      } else this.#stops.push({ agent, stop, isDone: false })
    }
    this.onChange()
  }

  /** Keeps the prompt free for an agent's next stop. */
  expectStep(agent: AgentClient): void {
    const giveUp = (): void => {
      this.#endStep()
      this.onChange()
    }
    this.#stepping = { agent, timer: setTimeout(giveUp, STEP_WAIT_MS).unref() }
  }

  /** Moves a stop to the back, together with the stops that depend on it. */
  postpone(queued: QueuedStop): void {
    const moves = (other: QueuedStop): boolean =>
      other === queued || (queued.stop.kind === 'pause' && other.agent === queued.agent)
    this.#stops.sort((a, b) => Number(moves(a)) - Number(moves(b)))
  }

  #endStep(): void {
    clearTimeout(this.#stepping?.timer)
    this.#stepping = undefined
  }
}

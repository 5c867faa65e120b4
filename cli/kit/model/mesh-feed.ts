import { sleep } from '../../../index.ts'
import { raceTasks } from '../../../node/async/race-tasks.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { describeFailure } from '../command-error.ts'
import type { MeshView } from '../mesh/mesh-view.ts'
import { MAX_MODEL_EVENTS } from './mesh-model.ts'
import type { MeshPoll } from './mesh-poll.ts'
import { MeshReader } from './mesh-reader.ts'
import { Wakeup } from './wakeup.ts'

/** The shortest pause between two rounds, however often a viewer asks for one. */
const MIN_PAUSE_MS = 200
/** Milliseconds before failed events are followed again. */
const RETRY_MS = 1_000

interface FeedOptions {
  /** Milliseconds from the start of one round to the next. */
  readonly intervalMs: number
  readonly polls: readonly MeshPoll<unknown>[]
  /** What a failure to read the mesh does. An owner that can reconnect has it thrown. */
  readonly onFailure: 'throw' | 'retry'
  readonly onChange: () => void
}

/** Keeps a reader's model up to date for a live view: polls the actors and the features' data, and follows the events. */
export class MeshFeed {
  readonly reader: MeshReader
  /** Why the last round failed, if it did. */
  trouble: string | undefined
  readonly #meshView: MeshView
  readonly #options: FeedOptions
  readonly #nextRound = new Wakeup()

  constructor(meshView: MeshView, options: FeedOptions) {
    this.reader = new MeshReader(meshView, options.onChange)
    this.#meshView = meshView
    this.#options = options
  }

  pollSoon(): void {
    this.#nextRound.set()
  }

  /** Runs until it is cancelled. @param read reads what the view shows; rounds count from 1 */
  async run(read: (round: number) => Promise<void>): Promise<void> {
    await raceTasks(
      async () => await this.#runRounds(read),
      ...this.#options.polls.map((poll) => async () => await this.#runPoll(poll)),
      async () => await this.#followEvents(),
    )
  }

  async #runRounds(read: (round: number) => Promise<void>): Promise<never> {
    const { intervalMs, onChange } = this.#options
    for (let round = 1; ; round++) {
      const started = performance.now()
      try {
        await read(round)
        this.trouble = undefined
      } catch (error) {
        this.trouble = this.#describeOrThrow(error)
      }
      onChange()
      await sleep(MIN_PAUSE_MS)
      await this.#nextRound.wait(Math.max(1, intervalMs - (performance.now() - started)))
    }
  }

  async #runPoll(poll: MeshPoll<unknown>): Promise<never> {
    const source = poll.open(this.#meshView)
    const { model } = this.reader
    for (;;) {
      const before = model.polled(poll)
      const value = await source.read()
      model.takePolled(poll, value)
      if (value !== before) this.#options.onChange()
      await sleep(Math.max(poll.intervalMs, this.#options.intervalMs))
    }
  }

  async #followEvents(): Promise<never> {
    const { observer } = this.#meshView
    const { model } = this.reader
    for (let recent = MAX_MODEL_EVENTS; ; recent = 0) {
      try {
        for await (const event of observer.events({ recent })) {
          if ('seenBy' in event || event.type === 'silent') this.reader.expectChange()
          model.takeEvent(event)
          if (event.type === 'arbiter' || event.type === 'silent') this.pollSoon()
          this.#options.onChange()
        }
      } catch (error) {
        model.takeEvent({ at: Date.now(), type: 'silent', actor: observer.via, why: this.#describeOrThrow(error) })
      }
      await sleep(RETRY_MS)
    }
  }

  #describeOrThrow(error: unknown): string {
    currentScope().throwIfCancelled()
    if (this.#options.onFailure === 'throw') throw error
    return describeFailure(error)
  }
}

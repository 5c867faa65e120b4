import { type ActorRef, cancelScope, describeTree, failAfter, moveOnAfter, sleep } from '../../index.ts'
import { describeFailure } from '../command-error.ts'
import { END_MS } from '../commands/end.ts'
import type { MeshView } from '../mesh/mesh-view.ts'
import { MeshReader } from '../model/mesh-reader.ts'
import { showGap } from '../output/show-event.ts'
import { showRef } from '../output/text.ts'
import type { Confirmation, ViewState } from './view-state.ts'
import type { ScreenData, ShownLine } from './screen-data.ts'

/** Maximum log lines kept. The oldest is dropped first. */
const MAX_LOG_LINES = 1_000
/** Past lines fetched when a log is opened. */
const RECENT_LOG_LINES = 200
/** Past events fetched at the start. */
const RECENT_WATCH_EVENTS = 100
/** Timeout in milliseconds for reading an actor's tree. */
const TREE_MS = 800
/** Milliseconds for which an action's result is shown. */
const NOTE_MS = 6_000
/** Milliseconds before a retry. */
const RETRY_MS = 1_000

/** Keeps the dashboard's data up to date until its scope is cancelled. */
export class MeshWatcher {
  readonly #meshView: MeshView
  readonly #reader: MeshReader
  readonly #intervalMs: number
  readonly #onChange: () => void
  #view: ViewState
  #tree: ScreenData['tree']
  #log: ShownLine[] = []
  #note: { readonly text: string; readonly bad: boolean; readonly until: number } | undefined
  #trouble: string | undefined
  #followed: ActorRef | undefined
  #shown: readonly string[] | undefined
  #stopFollowing: () => void = () => {}
  #wake: () => void = () => {}

  /** @param onChange called when the data changes */
  constructor(meshView: MeshView, view: ViewState, intervalMs: number, onChange: () => void) {
    this.#meshView = meshView
    this.#reader = new MeshReader(meshView, onChange)
    this.#view = view
    this.#intervalMs = intervalMs
    this.#onChange = onChange
  }

  seen(now: number): ScreenData {
    const note = this.#trouble === undefined ? this.#note : { text: this.#trouble, bad: true, until: Infinity }
    return {
      mesh: this.#meshView.mesh,
      gate: this.#meshView.observer.via,
      model: this.#reader.model,
      now,
      tree: this.#tree,
      log: this.#log,
      note: note !== undefined && note.until > now ? note : undefined,
    }
  }

  /** Sets the visible actors, which are polled before the others. */
  show(ids: readonly string[]): void {
    this.#shown = this.#reader.model.actors.length === 0 ? undefined : ids
  }

  /** Applies a new view state, which may select another actor or log. */
  take(view: ViewState): void {
    const before = this.#view
    this.#view = view
    if (view.detail?.actor.id !== before.detail?.actor.id) {
      this.#tree = undefined
      this.#wake()
    }
    if (view.log?.actor.id !== this.#followed?.id) {
      this.#followed = view.log?.actor
      this.#log = []
      this.#stopFollowing()
    }
  }

  /** Performs a confirmed action and shows its result. */
  async act({ act, actor }: Pick<Confirmation, 'act' | 'actor'>): Promise<void> {
    const who = showRef(actor)
    const member = this.#reader.model.actor(actor.id)?.member
    this.#setNote(member === undefined ? `${who} is gone already` : `${who} is asked to end`, member === undefined)
    if (member === undefined) return
    try {
      await failAfter(END_MS, async () => await this.#meshView.observer[act](member, { reason: 'greenroom watch' }))
      this.#setNote(`${who} ${act === 'kill' ? 'was killed' : 'was asked to end, and agreed'}`, false)
    } catch (error) {
      this.#setNote(`${who} was not ended: ${describeFailure(error).replaceAll('\n', ' ')}`, true)
    }
    this.#reader.expectChange()
    this.#wake()
  }

  /** Polls the mesh and follows events and logs until cancelled. */
  async run(): Promise<void> {
    await Promise.all([this.#poll(), this.#followEvents(), this.#followLogs()])
  }

  async #poll(): Promise<never> {
    for (;;) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#wake = resolve
      const looked = this.#view.detail?.actor.id
      const started = performance.now()
      try {
        await Promise.all([
          this.#reader.read({ detailId: looked, ...(this.#shown === undefined ? {} : { seen: this.#shown }) }),
          ...(looked === undefined ? [] : [this.#readTree(looked)]),
        ])
        this.#trouble = undefined
      } catch (error) {
        await checkpoint()
        this.#trouble = `cannot read the mesh: ${describeFailure(error).replaceAll('\n', ' ')}`
      }
      this.#onChange()
      const rest = Math.max(this.#intervalMs / 4, this.#intervalMs - (performance.now() - started))
      await moveOnAfter(rest, async () => await Promise.race([promise, sleep(rest)]))
    }
  }

  async #readTree(id: string): Promise<void> {
    const member = this.#reader.model.actor(id)?.member
    if (member === undefined) return
    try {
      const tree = await describeTree(this.#meshView.portal(member), { timeoutMs: TREE_MS })
      if (this.#view.detail?.actor.id === id) this.#tree = { id, tree }
    } catch (error) {
      await checkpoint()
      if (this.#view.detail?.actor.id === id) this.#tree = { id, silent: describeFailure(error) }
    }
  }

  async #followEvents(): Promise<never> {
    for (let recent = RECENT_WATCH_EVENTS; ; recent = 0) {
      try {
        for await (const event of this.#meshView.observer.events({ recent })) {
          this.#reader.model.takeEvent(event)
          if ('seenBy' in event) this.#reader.expectChange()
          this.#onChange()
        }
      } catch (error) {
        await checkpoint()
        this.#reader.model.takeEvent({
          at: Date.now(),
          type: 'silent',
          actor: this.#meshView.observer.via,
          why: describeFailure(error),
        })
      }
      await sleep(RETRY_MS)
    }
  }

  async #followLogs(): Promise<never> {
    for (;;) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#stopFollowing = resolve
      const followed = this.#followed
      if (followed === undefined) await promise
      else
        await cancelScope(async (scope) => {
          void promise.then(() => scope.cancel('another log is looked at'))
          await this.#followLog(followed)
          await promise
        })
      await checkpoint()
    }
  }

  async #followLog(actor: ActorRef): Promise<void> {
    try {
      const lines = this.#meshView.observer.logs({ actors: [actor.id], recent: RECENT_LOG_LINES, follow: true })
      for await (const line of lines) {
        this.#log.push('text' in line ? line : { at: line.at, missing: showGap(line) })
        if (this.#log.length > MAX_LOG_LINES) this.#log.shift()
        this.#onChange()
      }
    } catch (error) {
      await checkpoint()
      this.#log.push({ at: Date.now(), missing: `the log cannot be followed: ${describeFailure(error)}` })
      this.#onChange()
    }
  }

  #setNote(text: string, bad: boolean): void {
    this.#note = { text, bad, until: Date.now() + NOTE_MS }
    this.#onChange()
  }
}

/** Throws if the dashboard is closing, so that a caught cancellation is not shown as a failure. */
async function checkpoint(): Promise<void> {
  await sleep(0)
}

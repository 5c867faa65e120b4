import { failAfter } from '../../index.ts'
import { describeTree } from '../../observe.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { describeFailure } from '../kit/command-error.ts'
import { END_MS } from '../kit/mesh/act-timeouts.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { LogFollower } from '../kit/model/log-follower.ts'
import { MeshFeed } from '../kit/model/mesh-feed.ts'
import type { MeshReader } from '../kit/model/mesh-reader.ts'
import { showRef } from '../kit/output/text.ts'
import { FEATURE_POLLS } from '../feature-views/features.ts'
import type { Confirmation, ViewState } from './view-state.ts'
import type { ScreenData } from './screen-data.ts'

/** Timeout in milliseconds for reading an actor's tree. */
const TREE_MS = 800
/** Milliseconds for which an action's result is shown. */
const NOTE_MS = 6_000

/** Keeps the dashboard's data up to date until its scope is cancelled. */
export class MeshWatcher {
  readonly #meshView: MeshView
  readonly #reader: MeshReader
  readonly #feed: MeshFeed
  readonly #logs: LogFollower
  readonly #onChange: () => void
  #view: ViewState
  #tree: ScreenData['tree']
  #note: { readonly text: string; readonly bad: boolean; readonly until: number } | undefined
  #shown: readonly string[] | undefined

  /** @param onChange called when the data changes */
  constructor(meshView: MeshView, view: ViewState, intervalMs: number, onChange: () => void) {
    this.#meshView = meshView
    this.#feed = new MeshFeed(meshView, { intervalMs, polls: FEATURE_POLLS, onFailure: 'retry', onChange })
    this.#reader = this.#feed.reader
    this.#logs = new LogFollower(onChange, (id) => this.#reader.model.actor(id)?.member)
    this.#view = view
    this.#onChange = onChange
  }

  seen(now: number): ScreenData {
    const trouble = this.#feed.trouble?.replaceAll('\n', ' ')
    const note =
      trouble === undefined ? this.#note : { text: `cannot read the mesh: ${trouble}`, bad: true, until: Infinity }
    return {
      mesh: this.#meshView.mesh,
      model: this.#reader.model,
      waits: this.#meshView.snapshot().election.waits,
      now,
      tree: this.#tree,
      log: this.#logs.log?.lines ?? [],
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
      this.#feed.pollSoon()
    }
    this.#logs.follow(this.#meshView.observer, view.log?.actor.id)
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
    this.#feed.pollSoon()
  }

  /** Polls the mesh and follows events and logs until cancelled. */
  async run(): Promise<void> {
    await Promise.all([this.#feed.run(async () => await this.#read()), this.#logs.run()])
  }

  async #read(): Promise<void> {
    const detailId = this.#view.detail?.actor.id
    await Promise.all([
      this.#reader.read({ detailId, seen: this.#shown }),
      detailId === undefined ? undefined : this.#readTree(detailId),
    ])
  }

  async #readTree(id: string): Promise<void> {
    const member = this.#reader.model.actor(id)?.member
    if (member === undefined) return
    try {
      const tree = await describeTree(this.#meshView.portal(member), { timeoutMs: TREE_MS })
      if (this.#view.detail?.actor.id === id) this.#tree = { id, tree }
    } catch (error) {
      currentScope().throwIfCancelled()
      if (this.#view.detail?.actor.id === id) this.#tree = { id, silent: describeFailure(error) }
    }
  }

  #setNote(text: string, bad: boolean): void {
    this.#note = { text, bad, until: Date.now() + NOTE_MS }
    this.#onChange()
  }
}

import { type FunctionDescription, sleep } from '../../index.ts'
import type { MeshEvent, MeshObserver } from '../../observe.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { describeFailure } from '../kit/command-error.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { MeshFeed } from '../kit/model/mesh-feed.ts'
import { type ActorView, MAX_MODEL_EVENTS, MeshModel } from '../kit/model/mesh-model.ts'
import { MAX_ASKED_A_ROUND, type MeshReader } from '../kit/model/mesh-reader.ts'
import { FEATURE_POLLS } from '../feature-views/features.ts'
import { actorDetail } from './actor-rows.ts'
import type { ActorDetail, Focus, Gossip, MeshStatus, TimelineRow } from '../kit/routes/messages.ts'
import { gossipPoll } from './gossip-poll.ts'
import { MachineNames } from './machine-names.ts'
import { eventRow } from './timeline-rows.ts'

/** Milliseconds before another attempt to reach the mesh. */
const RECONNECT_MS = 2_000
/** One round in this many polls the actors that no page shows. Visible ones would use up their root's budget. */
const UNSEEN_ROUND = 4

/** An open page. */
export interface Viewer {
  readonly focus: Omit<Focus, 'page'>
  /** Called when the feed has changed. */
  notify(): void
}

/** Reads the mesh for all open pages with one feed, so that its bounds on polling hold. Reconnects until stopped. */
export class PageFeed {
  status: MeshStatus = { state: 'connecting' }
  model: MeshModel = new MeshModel()
  /** Set while the mesh is reached. */
  meshView: MeshView | undefined
  readonly details: Map<string, ActorDetail> = new Map()
  readonly names: MachineNames = new MachineNames()
  readonly #functions = new Map<string, readonly FunctionDescription[]>()
  readonly #viewers: ReadonlyMap<string, Viewer>
  readonly #gossipPoll = gossipPoll(() => this.#viewers.values().some(({ focus }) => focus.gossip))
  readonly #intervalMs: number
  readonly #scope = new CancelScope()
  readonly #stopped: Promise<void>
  #feed: MeshFeed | undefined

  constructor(connect: () => Promise<MeshView>, intervalMs: number, viewers: ReadonlyMap<string, Viewer>) {
    this.#viewers = viewers
    this.#intervalMs = intervalMs
    // The loop ends only by its cancel.
    this.#stopped = this.#scope.run(async () => await this.#run(connect)).catch(() => {})
  }

  get observer(): MeshObserver | undefined {
    return this.meshView?.observer
  }

  /** The recent events, oldest first. */
  events(isWanted: (event: MeshEvent) => boolean = () => true): TimelineRow[] {
    return this.model.events
      .filter(isWanted)
      .map((event) => eventRow(event, this.model.repeat(event), this.model.instances))
  }

  /** Asks the mesh for its recent events, and returns them oldest first. */
  async readPast(): Promise<TimelineRow[]> {
    const past = await Array.fromAsync(this.observer?.events({ recent: MAX_MODEL_EVENTS, follow: false }) ?? [])
    return past.toSorted((a, b) => a.at - b.at).map((event) => eventRow(event, undefined, this.model.instances))
  }

  gossip(): Gossip | undefined {
    const gossip = this.model.polled(this.#gossipPoll)
    return gossip && { ...gossip, hops: gossip.hops.map((hop) => ({ ...hop, actor: this.names.named(hop.actor) })) }
  }

  pollSoon(): void {
    this.#feed?.pollSoon()
  }

  async stop(): Promise<void> {
    this.#scope.cancel('no page is open')
    await this.#stopped
    this.#scope.close()
  }

  async #run(connect: () => Promise<MeshView>): Promise<never> {
    for (;;) {
      try {
        await using meshView = await connect()
        currentScope().throwIfCancelled()
        const onChange = (): void => this.#notify()
        this.#feed = new MeshFeed(meshView, {
          intervalMs: this.#intervalMs,
          polls: [...FEATURE_POLLS, this.#gossipPoll],
          onFailure: 'throw',
          onChange,
        })
        const { reader } = this.#feed
        this.model = reader.model
        this.model.takeMembers(meshView.members(), meshView.arbiter(), Date.now())
        this.#setStatus({ state: 'live' }, meshView)
        await this.#feed.run(async (round) => await this.#read(meshView, reader, round))
      } catch (error) {
        currentScope().throwIfCancelled()
        this.#setStatus({ state: 'unreachable', why: describeFailure(error).split('\n')[0]! }, undefined)
      }
      await sleep(RECONNECT_MS)
    }
  }

  async #read(meshView: MeshView, reader: MeshReader, round: number): Promise<void> {
    const focuses = Array.from(this.#viewers.values(), ({ focus }) => focus)
    const opened = [...new Set(focuses.flatMap(({ actor }) => actor ?? []))]
    for (const kept of [this.details, this.#functions])
      for (const id of kept.keys()) if (!opened.includes(id)) kept.delete(id)
    // Open actors take turns, so that more pages do not cause more polls.
    const detailId = opened[round % opened.length]
    const { actors } = this.model
    const seen = [
      ...actors.filter(isUrgent).map(({ member }) => member.id),
      ...focuses.flatMap(({ visible }) => visible),
    ]
    const isSurvey = actors.length <= MAX_ASKED_A_ROUND || round % UNSEEN_ROUND === 0
    await reader.read(isSurvey ? { detailId } : { detailId, seen })
    this.names.take(this.model.actors)
    if (detailId !== undefined) await this.#readDetail(meshView, detailId)
  }

  async #readDetail(meshView: MeshView, id: string): Promise<void> {
    const actor = this.model.actor(id)
    if (actor?.vitals === undefined || actor.silent !== undefined) return
    // Vitals list only the functions that have been called.
    if (!this.#functions.has(id)) {
      const [answer] = await askAll([actor.member], async (member) => await meshView.portal(member).describe())
      if (answer?.value !== undefined) this.#functions.set(id, answer.value)
    }
    this.details.set(id, actorDetail(actor, actor.vitals, this.#functions.get(id) ?? []))
  }

  #setStatus(status: MeshStatus, meshView: MeshView | undefined): void {
    this.status = status
    this.meshView = meshView
    this.#notify()
  }

  #notify(): void {
    for (const viewer of this.#viewers.values()) viewer.notify()
  }
}

/** Roots are always on the map, and an actor that was polled once needs a second poll for its rates. */
function isUrgent({ member, vitals, rates, silent }: ActorView): boolean {
  return member.parent === null || (vitals !== undefined && rates === undefined && silent === undefined)
}

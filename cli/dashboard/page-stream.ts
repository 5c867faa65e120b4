import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { currentSignal, failAfter, sleep } from '../../index.ts'
import type { MeshEvent } from '../../observe.ts'
import { raceTasks } from '../../node/async/race-tasks.ts'
import { type FollowedLog, LogFollower } from '../kit/model/log-follower.ts'
import { Wakeup } from '../kit/model/wakeup.ts'
import { actorRow, linksOf, logRow } from './actor-rows.ts'
import { featureFields } from './feature-fields.ts'
import type { PageFeed, Viewer } from './page-feed.ts'
import { type ActorRow, type Focus, PAGE_HEARTBEAT_MS, type Update } from '../kit/routes/messages.ts'
import { refOf } from '../kit/routes/ref-of.ts'

/** Milliseconds after which a page that reads nothing is disconnected. @limit Internal */
const PAGE_STALL_MS = 60_000
/** The shortest time between two updates, in milliseconds. */
const UPDATE_MS = 200
/** Milliseconds without an arbiter before the page raises an alarm. An ordinary election is shorter. */
const ELECTION_MS = 8_000
/** Events beside the map. The timeline has the others, and the minor ones. */
const LATEST_EVENTS = 30
const MINOR_EVENTS = new Set(['linkUp', 'linkDown', 'updated', 'joined'])

/** A child's `up` repeats its parent's `spawned`, and the children of a lost root would crowd out the election. */
function isMajor(event: MeshEvent): boolean {
  if (event.type === 'up') return event.actor.parent === undefined
  if (event.type === 'down') return event.why !== 'subtree'
  return !MINOR_EVENTS.has(event.type)
}

/** Streams a snapshot to one page, then changes. They are computed when the page has room, so nothing queues up. */
export class PageStream implements Viewer {
  readonly id: string = randomUUID()
  focus: Viewer['focus'] = { visible: [] }
  readonly #feed: PageFeed
  readonly #response: ServerResponse
  readonly #changed = new Wakeup()
  readonly #log = new LogFollower(
    () => this.notify(),
    (actor) => this.#feed.model.actor(actor)?.member,
  )
  /** The JSON that was last sent for each field. */
  readonly #sent = new Map<string, string>()
  #sentActors: Map<string, ActorRow> | undefined
  #sentLog: { readonly log: FollowedLog; readonly total: number } | undefined

  constructor(feed: PageFeed, response: ServerResponse) {
    this.#feed = feed
    this.#response = response
  }

  notify(): void {
    this.#changed.set()
  }

  focusOn(focus: Focus): void {
    if (focus.actor !== undefined && focus.actor !== this.focus.actor) this.#feed.pollSoon()
    this.focus = focus
    this.notify()
  }

  /** Runs until it is cancelled. */
  async run(mesh: string, mayAct: boolean): Promise<void> {
    this.#response.writeHead(200, { 'content-type': 'application/x-ndjson' })
    await this.#write({ now: Date.now(), hello: { page: this.id, mesh, mayAct } })
    await raceTasks(
      async () => await this.#log.run(),
      async () => {
        for (;;) {
          this.#log.follow(this.#feed.observer, this.focus.actor)
          await this.#write(this.#update())
          await sleep(UPDATE_MS)
          await this.#changed.wait(PAGE_HEARTBEAT_MS)
        }
      },
    )
  }

  async #write(update: Update): Promise<void> {
    if (this.#response.write(`${JSON.stringify(update)}\n`)) return
    await failAfter(PAGE_STALL_MS, async () => await once(this.#response, 'drain', { signal: currentSignal() }))
  }

  #update(): Update {
    const { status, model, details, names } = this.#feed
    if (status.state !== 'live') return this.#changesIn({ status })
    const { arbiter } = model
    const { at, reigns, election } = this.#feed.meshView!.snapshot()
    const isElecting = at < (reigns.at(-1)?.since ?? 0) + ELECTION_MS
    const events = this.#feed.events(isMajor)
    return {
      ...this.#changesIn({
        status,
        arbiter: arbiter && { ...names.named(refOf(arbiter)), term: arbiter.term },
        waits: isElecting ? null : (election.waits ?? null),
        links: linksOf(model),
        gossip: (this.focus.gossip === true ? this.#feed.gossip() : undefined) ?? null,
        ...featureFields((fields) => fields.update?.(model)),
        events: events
          .slice(-LATEST_EVENTS)
          .map((row) => names.inEvent(row))
          .reverse(),
        detail: details.get(this.focus.actor ?? '') ?? null,
      }),
      ...this.#changedActors(),
      ...this.#newLogLines(),
    }
  }

  #changesIn(fields: Partial<Update>): Update {
    const update = { now: Date.now() }
    for (const [name, value] of Object.entries(fields)) {
      const json = JSON.stringify(value)
      if (json !== this.#sent.get(name)) Object.assign(update, { [name]: value })
      this.#sent.set(name, json)
    }
    return update
  }

  #newLogLines(): Pick<Update, 'log'> {
    const { log } = this.#log
    if (log === undefined) return {}
    const reset = log !== this.#sentLog?.log
    const count = log.total - (reset ? 0 : this.#sentLog!.total)
    if (!reset && count === 0) return {}
    this.#sentLog = { log, total: log.total }
    const lines = log.lines.slice(-count)
    if (count > lines.length) lines.unshift({ at: lines[0]!.at, missing: `${count - lines.length} lines were skipped` })
    return { log: { actor: log.actor, reset, lines: lines.map(logRow) } }
  }

  #changedActors(): Pick<Update, 'actors'> {
    const before = this.#sentActors
    const { model, names } = this.#feed
    const rows = new Map(model.actors.map((actor) => [actor.member.id, names.named(actorRow(actor))]))
    this.#sentActors = rows
    const set = [...rows.values()].filter((row) => {
      const sent = before?.get(row.id)
      return sent !== row && JSON.stringify(sent) !== JSON.stringify(row)
    })
    const remove = [...(before?.keys() ?? [])].filter((id) => !rows.has(id))
    const reset = before === undefined
    return reset || set.length + remove.length > 0 ? { actors: { reset, set, remove } } : {}
  }
}

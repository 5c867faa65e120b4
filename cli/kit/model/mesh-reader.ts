import { type MemberSnapshot, readVitals } from '../../../observe.ts'
import { askAll, unanswered } from '../../../nursery/inspect/ask-all.ts'
import type { MeshView } from '../mesh/mesh-view.ts'
import { readErrors } from '../mesh/read-errors.ts'
import { MeshModel } from './mesh-model.ts'

/** Maximum actors polled per round, which bounds the load on a mesh of any size. */
export const MAX_ASKED_A_ROUND = 64
/** Maximum off-screen actors polled per round, least recently polled first. */
export const MAX_UNSEEN_A_ROUND = 8
/** Requests that `watch` and `top --follow` send to one tree each second. @limit Internal */
export const MAX_ASKED_A_SECOND_A_HOST = 2
/** Requests that `watch` and `top --follow` send to one tree in a burst. @limit Internal */
// The first round covers all of a small root.
export const MAX_ASKED_AT_ONCE_A_HOST = 8
/** Milliseconds between refreshes of the member list when no event signals a change. */
export const REFRESH_MS = 5_000
/** Milliseconds between two round trips to a root. */
export const ROUND_TRIP_MS = 5_000
/** Default timeout per poll, in milliseconds. */
const ROUND_MS = 800

export interface ReadOptions {
  /** The id of the actor in the detail view, whose full vitals are read. */
  readonly detailId?: string | undefined
  /** Ids of the actors on screen; default all. */
  readonly seen?: readonly string[] | undefined
  /** Maximum actors to poll; default 64. */
  readonly most?: number
  /** Skip the per-root rate limit, for commands that poll only once or twice. */
  readonly unthrottled?: boolean
  readonly timeoutMs?: number | undefined
}

/** Updates a {@link MeshModel} by polling. The caller sets the pace. */
export class MeshReader {
  readonly model: MeshModel = new MeshModel()
  readonly #meshView: MeshView
  readonly #pingedAt = new Map<string, number>()
  /** A token bucket per root. */
  readonly #budgets = new Map<string, { readonly left: number; readonly at: number }>()
  #refreshedAt = -Infinity

  readonly #onChange: () => void

  /** @param onChange called when the model changes during a round */
  constructor(meshView: MeshView, onChange: () => void = () => {}) {
    this.#meshView = meshView
    this.#onChange = onChange
  }

  /** Makes the next round refresh the member list. */
  expectChange(): void {
    this.#refreshedAt = -Infinity
  }

  /** Runs one round: the member list, the vitals of some actors, and pings to roots. */
  async read(options: ReadOptions = {}): Promise<void> {
    const { model } = this
    await this.#refresh()
    const chosen = this.#choose(options)
    const timeoutMs = options.timeoutMs ?? ROUND_MS
    const ask = async (member: MemberSnapshot): Promise<void> =>
      await this.#ask(member, member.id === options.detailId, timeoutMs)
    const answers = await askAll(chosen, ask, timeoutMs)
    for (const { actor, silent, isRefused } of unanswered(answers))
      model.takeSilence(actor.id, silent, Date.now(), isRefused)
  }

  async #refresh(): Promise<void> {
    const now = performance.now()
    if (now - this.#refreshedAt < REFRESH_MS) return
    this.#refreshedAt = now
    try {
      await this.#meshView.refresh()
    } catch (error) {
      this.expectChange()
      throw error
    }
    this.model.takeMembers(this.#meshView.members(), this.#meshView.arbiter(), Date.now())
    for (const ofRoots of [this.#pingedAt, this.#budgets])
      for (const id of ofRoots.keys()) if (this.model.actor(id) === undefined) ofRoots.delete(id)
  }

  #choose({ detailId, seen, most = MAX_ASKED_A_ROUND, unthrottled = false }: ReadOptions): MemberSnapshot[] {
    const waiting = this.model.actors.toSorted((a, b) => a.askedAt - b.askedAt).map(({ member }) => member)
    const isSeen = new Set(seen)
    const [onScreen, unseen] = [[] as MemberSnapshot[], [] as MemberSnapshot[]]
    for (const member of waiting)
      if (member.id !== detailId) (seen === undefined || isSeen.has(member.id) ? onScreen : unseen).push(member)
    const first = detailId === undefined ? undefined : this.model.actor(detailId)?.member
    const chosen = first === undefined ? [] : [first]
    if (first !== undefined) this.#takeToken(first)
    for (const [members, bound] of [
      [onScreen, most],
      [unseen, MAX_UNSEEN_A_ROUND],
    ] as const) {
      let left = Math.min(bound, most - chosen.length)
      for (const member of members) {
        if (left === 0) break
        if (!unthrottled && !this.#takeToken(member)) continue
        chosen.push(member)
        left -= 1
      }
    }
    return chosen
  }

  /** Takes a token from the bucket of the actor's root, if one is left. */
  #takeToken({ root }: MemberSnapshot): boolean {
    const now = performance.now()
    const { left, at } = this.#budgets.get(root) ?? { left: MAX_ASKED_AT_ONCE_A_HOST, at: now }
    const most = Math.min(MAX_ASKED_AT_ONCE_A_HOST, left + ((now - at) * MAX_ASKED_A_SECOND_A_HOST) / 1_000)
    const may = most >= 1
    this.#budgets.set(root, { left: may ? most - 1 : most, at: now })
    return may
  }

  async #ask(member: MemberSnapshot, full: boolean, timeoutMs: number): Promise<void> {
    const { model } = this
    const { id } = member
    // A cancelled call waits for an acknowledgement. Show the actor as silent before that.
    const late = setTimeout(() => {
      model.takeSilence(id, `no answer within ${timeoutMs} ms`, Date.now())
      this.#onChange()
    }, timeoutMs)
    try {
      const portal = this.#meshView.portal(member)
      const vitals = await readVitals(portal, { brief: !full })
      model.takeVitals(id, vitals, Date.now())
      if (full) model.takeErrors(id, await readErrors(portal, vitals.stats))
      if (this.#isPingDue(member)) model.takeRoundTrip(id, await portal.ping())
    } finally {
      clearTimeout(late)
    }
  }

  /** Whether this is a root that is due for a ping. Records the ping if so. */
  #isPingDue({ id, parent }: MemberSnapshot): boolean {
    const now = performance.now()
    if (parent !== null || now - (this.#pingedAt.get(id) ?? -Infinity) < ROUND_TRIP_MS) return false
    this.#pingedAt.set(id, now)
    return true
  }
}

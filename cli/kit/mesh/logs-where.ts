import type { Condition, Described } from '../../../discovery/lookup/conditions.ts'
import { sleep } from '../../../index.ts'
import type { Gap, LogLine, LogOptions, MemberSnapshot } from '../../../observe.ts'
import { includesName } from '../../../node/input/names.ts'
import { MAX_NAMED_ACTORS } from '../../../nursery/events/observed.ts'
import { outputId } from '../../../nursery/runtime/kept-output.ts'
import { meets, noActorMatches } from './choose-actors.ts'
import type { MeshView } from './mesh-view.ts'

/**
 * How long `logs --follow --where` holds a line of an actor that is not listed yet. It then tests only the actor's name.
 *
 * @limit Internal
 */
const UNLISTED_MS = 2_000
/** Least time between two readings of the list of actors. */
const REFRESH_MS = 250
/** Actors whose last record is kept, because a line may arrive after its actor has ended. @limit Internal */
const MAX_REMEMBERED = 20_000

/** A deployment on one host. It has output also while it has no actor. */
export interface DeployedOutput {
  readonly name: string
  readonly host: string
}

type Request = LogOptions & { readonly recent: number }

/**
 * Yields the log lines that `request` selects, of the actors that meet all conditions.
 *
 * @throws CommandError `NO_SUCH_ACTOR` if no actor or deployment meets them now
 */
export async function* logsWhere(
  meshView: MeshView,
  request: Request,
  where: readonly Condition[],
  deployed: readonly DeployedOutput[],
): AsyncGenerator<LogLine | Gap> {
  const selection = new Selection(meshView, where)
  const { actors } = request
  const ids = selection
    .matchingNow(deployed)
    .filter(({ name, id }) => actors === undefined || includesName(actors, name) || actors.includes(id))
    .map(({ id }) => id)
  if (ids.length === 0) throw noActorMatches(where)
  const { lines, gaps } = await readPast(meshView, request, ids)
  yield* lines
  if (request.follow !== true) return yield* gaps
  // A stream names its actors once, so those that start later are chosen here. Its past lines bridge the two requests.
  const printed = new Map(lines.map(({ actor, seq }) => [actor.id, seq]))
  for await (const item of meshView.observer.logs(request)) {
    if (!('text' in item)) yield item
    else if (item.seq > (printed.get(item.actor.id) ?? 0) && (await selection.matches(item))) yield item
  }
}

/** Asks for these actors alone, so that the lines of others do not count towards `recent`. */
async function readPast(
  { observer }: MeshView,
  request: Request,
  ids: readonly string[],
): Promise<{ readonly lines: LogLine[]; readonly gaps: Gap[] }> {
  const lines: LogLine[] = []
  const gaps = new Map<string | undefined, Gap>()
  for (let from = 0; from < ids.length; from += MAX_NAMED_ACTORS) {
    const actors = ids.slice(from, from + MAX_NAMED_ACTORS)
    for await (const item of observer.logs({ ...request, actors, follow: false })) {
      if ('text' in item) lines.push(item)
      else gaps.set(item.actor?.id, item)
    }
  }
  lines.sort((a, b) => a.at - b.at)
  return { lines: lines.slice(Math.max(0, lines.length - request.recent)), gaps: [...gaps.values()] }
}

/** Decides which sources of lines meet the conditions, as actors start, change and end. */
class Selection {
  readonly #meshView: MeshView
  readonly #where: readonly Condition[]
  /** By the ids of their logs and of their printed output. The most recently listed come last. */
  readonly #known = new Map<string, MemberSnapshot>()
  #readAt = performance.now()

  constructor(meshView: MeshView, where: readonly Condition[]) {
    this.#meshView = meshView
    this.#where = where
    this.#remember()
  }

  matchingNow(deployed: readonly DeployedOutput[]): LogLine['actor'][] {
    const outputs = deployed.map(({ name, host }) => ({ name, id: outputId(name, host) }))
    const ofActors = this.#meshView
      .members()
      .filter((member) => this.#holds(member))
      .flatMap((member) => logIdsOf(member).map((id) => ({ name: member.name, id })))
    const withoutActor = outputs.filter((output) => !this.#known.has(output.id) && this.#holds(this.#describe(output)))
    return [...new Map([...ofActors, ...withoutActor].map((source) => [source.id, source])).values()]
  }

  async matches({ actor, at }: LogLine): Promise<boolean> {
    // Counted from the line's time, so that the waits for many lines do not add up.
    const until = Math.min(at, Date.now()) + UNLISTED_MS
    await this.#refresh()
    while (!this.#known.has(ownerOf(actor)) && Date.now() < until) {
      await sleep(REFRESH_MS)
      await this.#refresh()
    }
    return this.#holds(this.#describe(actor))
  }

  /** Without a record, only the name is known, and for printed output the root. */
  #describe(actor: LogLine['actor']): Described {
    const root = this.#known.get(ownerOf(actor))?.root ?? ''
    const bare = { name: actor.name, root, tags: [], groups: [], modules: [], version: null, status: 'up' } as const
    return this.#known.get(actor.id) ?? bare
  }

  #holds(actor: Described): boolean {
    return meets(this.#where, actor, this.#known)
  }

  async #refresh(): Promise<void> {
    if (performance.now() - this.#readAt < REFRESH_MS) return
    const before = this.#meshView.members()
    // The stream reports a mesh that does not answer. Until it does again, the last list serves.
    await this.#meshView.refresh().catch(() => {})
    this.#readAt = performance.now()
    if (this.#meshView.members() !== before) this.#remember()
  }

  #remember(): void {
    const members = this.#meshView.members()
    for (const member of members) {
      for (const id of logIdsOf(member)) {
        this.#known.delete(id)
        this.#known.set(id, member)
      }
    }
    const excess = this.#known.size - Math.max(MAX_REMEMBERED, 2 * members.length)
    for (const id of this.#known.keys().take(Math.max(0, excess))) this.#known.delete(id)
  }
}

/** The ids of an actor's own log, and of the output that its parent keeps for it. */
export function logIdsOf({ id, name, parent }: MemberSnapshot): string[] {
  return parent === null ? [id] : [id, outputId(name, parent)]
}

/** The actor that keeps a line: the writer, or for printed output its parent. */
function ownerOf({ id }: LogLine['actor']): string {
  return id.slice(id.lastIndexOf('@') + 1)
}

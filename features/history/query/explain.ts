import { type ActorRef, GreenroomError } from '../../../node/errors/errors.ts'
import type { HistoryEntry } from '../../../node/history/history-entry.ts'
import { sameName } from '../../../node/input/names.ts'
import { type Checked, showGiven } from '../../../node/input/read-options.ts'
import type { Explanation, HistorySourceOptions } from '../history-types.ts'
import { isNamed } from '../store/entry-filter.ts'
import { CauseChain, isEnding, livesIn } from './cause-chain.ts'
import { EntryLookup } from './entry-lookup.ts'
import { MeshStores, type Survey } from './mesh-stores.ts'

/** Implements `explainActor`. */
export async function explain(given: string, options: Checked<HistorySourceOptions>): Promise<Explanation> {
  await using stores = new MeshStores(options)
  const survey = await stores.survey({})
  const lookup = new EntryLookup(survey)
  const chain = new CauseChain(lookup)
  const { entries, live } = await findActor(given, lookup, survey)
  // A supervised actor has a new peer id after each restart, and one that never started has none.
  const lives = [...Map.groupBy(entries, ({ subject, id }) => subject?.id || id).values()].flatMap(livesIn)
  let end = lives
    .flatMap((life) => endOf(life) ?? [])
    // An actor that was asked to stop may take its time.
    .filter(
      ({ type, act, subject }) =>
        !((type === 'cancel' || act === 'drain') && live.some(({ id }) => id === subject?.id)),
    )
    .sort((a, b) => (a.id < b.id ? -1 : 1))
    .at(-1)
  let actor = end?.subject ?? live[0] ?? entries.at(-1)?.subject
  if (actor === undefined) throw notFound(given, lookup)

  // A later run may have vanished without an entry of its own. An older end must not pass for its end.
  const start = entries.findLast(({ type }) => type === 'spawned' || type === 'started')
  const isGone = start?.subject !== undefined && !live.some(({ id }) => id === start.subject?.id)
  if (isGone && start.id > (end?.id ?? '') && endOf(lives.find((life) => life.includes(start))!) === undefined) {
    const above = await endAbove(chain, start)
    // The mesh does not list the actors of private programs, so a restarted one may well be running.
    const isRestart = entries.some(({ type, actor: by }) => type === 'restarting' && by.id === start.actor.id)
    if (above !== undefined || !isRestart) [actor, end] = [start.subject, above]
  }
  const replaced = end && replacedBy(end, entries)
  const death = replaced && endOf(lives.find((life) => life.includes(replaced))!)
  // A restart that fails says why the actor is not back, but not why it went.
  if (death !== undefined) chain.entries.push(end!)
  if (end !== undefined) await chain.follow(death ?? end)
  const { name, id } = actor
  const cause = chain.entries.at(-1)
  const state = end !== undefined ? 'ended' : live.some((member) => member.id === id) ? 'running' : 'unknown'
  const complete = cause === undefined ? state === 'running' : cause.cause === undefined && cause.type !== 'down'
  const reverts = latestReverts(entries)
  const explanation: Explanation = {
    actor: { name, id },
    state,
    chain: chain.entries,
    cause,
    complete,
    gaps: lookup.gaps,
  }
  return reverts.length === 0 ? explanation : { ...explanation, reverts }
}

/** A name wins over an id that happens to end like it. */
async function findActor(given: string, lookup: EntryLookup, { members }: Survey) {
  const entries = await lookup.about(given)
  const live = members.filter((member) => isNamed(member, given))
  const hasName = (actor: ActorRef | undefined): boolean => actor !== undefined && sameName(actor.name, given)
  const named = { entries: entries.filter(({ subject }) => hasName(subject)), live: live.filter(hasName) }
  return named.entries.length + named.live.length > 0 ? named : { entries, live }
}

/** The reverts of a deployment's latest rollout. A host that only catches up or retires does not outdate them. */
function latestReverts(entries: readonly HistoryEntry[]): HistoryEntry[] {
  const releaseOf = ({ data }: HistoryEntry): number => Number(data?.['release'] ?? 0)
  const changes = entries.filter(({ type }) => type === 'deployed' || type === 'reverted')
  const latest = Math.max(...changes.map(releaseOf))
  const undeployed = entries.findLast(({ type, why }) => type === 'undeployed' && why === undefined)?.id ?? ''
  return changes.filter((entry) => entry.type === 'reverted' && releaseOf(entry) === latest && entry.id > undeployed)
}

/** The entry that best describes the end of one life, if it has ended. */
function endOf(life: readonly HistoryEntry[]): HistoryEntry | undefined {
  const ends = life.filter(({ type }) => type === 'ended')
  // A root that was declared dead during a partition comes up again.
  const sinceUp = life.slice(life.findLastIndex(({ type }) => type === 'up') + 1)
  return (
    // A hosting root sees only a cancel where the owner knows the outcome.
    ends.findLast(({ what }) => what !== 'cancelled') ??
    ends.at(-1) ??
    life.findLast(isEnding) ??
    sinceUp.find(({ type }) => type === 'down')
  )
}

/** For the end of a restart that never got a peer id, the `restarting` entry about the last life that had one. */
function replacedBy(end: HistoryEntry, entries: readonly HistoryEntry[]): HistoryEntry | undefined {
  if (end.subject?.id !== '') return undefined
  const before = entries.findLast(
    ({ id, type, actor }) => id < end.id && actor.id === end.actor.id && (type === 'restarting' || type === 'ended'),
  )
  return before?.type === 'restarting' ? before : undefined
}

/** An actor ends with the processes above it, even if nobody is left to record that. */
async function endAbove(chain: CauseChain, start: HistoryEntry): Promise<HistoryEntry | undefined> {
  const [, ...above] = await chain.lineage(start.subject!.id)
  return above
    .map((entries) => endOf(livesIn(entries.filter(({ id }) => id > start.id))[0]!))
    .find((end) => end !== undefined)
}

function notFound(given: string, { gaps }: EntryLookup): GreenroomError {
  const missing = gaps.map(({ host, why }) => `\n${host === '' ? '' : `${host}: `}${why}`).join('')
  return new GreenroomError(
    'NOT_IN_HISTORY',
    `the history has no actor ${showGiven(given)}: check the name and the mesh, and that its program has the option history: true${missing}`,
  )
}

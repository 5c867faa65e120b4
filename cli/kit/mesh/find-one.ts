import type { ActorRef } from '../../../index.ts'
import { filterByIdEnd, filterByName, includesName, readPrinted } from '../../../node/input/names.ts'
import { splitList, unquote } from '../../../node/input/unquote.ts'
import { CommandError, EXIT } from '../command-error.ts'
import { visible, showRef } from '../output/text.ts'

/** Minimum length of an id suffix. */
export const MIN_ID_CHARACTERS = 4
/** Maximum actors listed in an error. */
export const MAX_CANDIDATES = 20

/**
 * Finds one actor by full id, then by name, then by id suffix, which may be written as greenroom prints it.
 *
 * @throws CommandError `NO_SUCH_ACTOR`, or `AMBIGUOUS` with the candidates
 */
export function findOne<Actor extends ActorRef>(actors: readonly Actor[], given: string): Actor {
  const byId = actors.find(({ id }) => id === given)
  if (byId !== undefined) return byId
  const byName = filterByName(actors, given, ({ name }) => name)
  const found = byName.length > 0 ? byName : filterByIdEnd(actors, given, MIN_ID_CHARACTERS)
  if (found.length === 1) return found[0]!
  if (found.length > 1) throw ambiguous(found, given, actors)
  if (unquote(given) !== given) return findOne(actors, unquote(given))
  throw noSuchActor(actors, given)
}

/**
 * Applies {@link findOne} to each argument, and lists no actor twice.
 *
 * @param takesNamesakes whether a name means all that have it, such as a pool's workers
 */
export function findEach<Actor extends ActorRef>(
  actors: readonly Actor[],
  given: readonly string[],
  takesNamesakes = false,
): Actor[] {
  const names = actors.map(({ name }) => name)
  const found = splitNames(given, names).flatMap((one) =>
    takesNamesakes && includesName(names, one) ? filterByName(actors, one, ({ name }) => name) : [findOne(actors, one)],
  )
  return [...new Set(found)]
}

/** Splits arguments at commas, except those that are known names. Never returns fewer, since none would mean all. */
export function splitNames(given: readonly string[], known: readonly string[]): string[] {
  return given.flatMap((one) => (includesName(known, one) || splitList(one).length === 0 ? one : splitList(one)))
}

/** Everything that arguments may mean, for a search among actors that may be gone. */
export function possibleNames(given: readonly string[]): string[] {
  const parts = splitNames(given, [])
  return [...new Set([...given, ...parts, ...parts.flatMap((part) => readPrinted(part)?.idEnd ?? [])])]
}

function ambiguous(found: readonly ActorRef[], given: string, actors: readonly ActorRef[]): CommandError {
  const lines = found.slice(0, MAX_CANDIDATES).map((actor) => {
    const root = actors.find(({ id }) => 'root' in actor && id === actor.root && id !== actor.id)
    return `  ${visible(actor.name)}  ${visible(actor.id)}${root === undefined ? '' : `  under ${visible(root.name)}`}`
  })
  const more = found.length > MAX_CANDIDATES ? [`  … and ${found.length - MAX_CANDIDATES} more`] : []
  return new CommandError(
    'AMBIGUOUS',
    EXIT.noActor,
    [`${found.length} actors match '${visible(given)}': give an id or id suffix`, ...lines, ...more].join('\n'),
    { candidates: found.slice(0, MAX_CANDIDATES).map(({ name, id }) => ({ name, id })) },
  )
}

function noSuchActor(actors: readonly ActorRef[], given: string): CommandError {
  const wanted = given.toLowerCase()
  const near = actors.filter(({ name }) => name.toLowerCase().includes(wanted) || wanted.includes(name.toLowerCase()))
  const listed = (near.length > 0 ? near : actors).slice(0, MAX_CANDIDATES)
  const named = listed.map(showRef).join(', ')
  const left = actors.length - listed.length
  return new CommandError(
    'NO_SUCH_ACTOR',
    EXIT.noActor,
    `no actor is called '${visible(given)}' or has that id suffix: ` +
      (near.length > 0 ? `did you mean ${named}?` : `there are ${named}${left > 0 ? ` and ${left} more` : ''}`) +
      `; 'greenroom actors' lists all, 'greenroom events' shows which have ended and why`,
    { candidates: listed.map(({ name, id }) => ({ name, id })) },
  )
}

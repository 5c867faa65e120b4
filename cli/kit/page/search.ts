import type { ActorRow } from '../routes/messages.ts'

/** Shorter words would match random parts of peer ids. */
const MIN_ID_CHARACTERS = 6

/** Tests whether a text contains every word of the query, in any case. */
export function textMatcher(query = ''): (text: string) => boolean {
  const words = query.normalize().toLowerCase().split(/\s+/).filter(Boolean)
  return (text) => words.every((word) => text.normalize().toLowerCase().includes(word))
}

export function actorMatcher(query = ''): (actor: ActorRow) => boolean {
  const matches = textMatcher(query)
  const part = query.trim()
  return ({ name, id, tags, groups, reading }) =>
    matches([name, ...tags, ...groups.map((group) => `@${group}`), reading?.machine].join(' ')) ||
    (part.length >= MIN_ID_CHARACTERS && id.includes(part))
}

import { entity, type Self } from 'greenroom'

type Line = { user: string; text: string; at: number }
type Room = Self<{ lines: Line[]; total: number }>

/** The names of rooms and users. */
export const NAME = /^[a-z0-9-]{1,24}$/

/** Adds a line, keeps the last 100, and returns how many were ever posted. Only the server calls it. */
export function postAs(self: Room, user: string, text: unknown): number {
  if (typeof text !== 'string' || text.trim() === '' || text.length > 500)
    throw Object.assign(new RangeError('A message has 1 to 500 characters.'), { expose: true })
  const line = { user, text, at: self.now }
  self.state.lines = [...self.state.lines.slice(-99), line]
  self.state.total += 1
  return self.state.total
}

/** Pages call this one. They cannot forge `self.user`. */
export function post(self: Room, text: unknown): number {
  return postAs(self, self.user ?? 'server', text)
}

export const rooms = entity(
  import.meta,
  'room',
  { post, postAs },
  { initial: () => ({ lines: [], total: 0 }), allow: ({ key }) => NAME.test(key) },
)

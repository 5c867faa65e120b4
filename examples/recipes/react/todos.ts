import { randomUUID } from 'node:crypto'
import { entity, type Self } from 'greenroom'
import { z } from 'zod'

interface List {
  items: { id: string; text: string; isDone: boolean }[]
}

export function add(self: Self<List>, text: string): void {
  if (self.state.items.length >= 1_000) throw Object.assign(new Error('the list is full'), { expose: true })
  self.state.items.push({ id: randomUUID(), text, isDone: false })
}

export function mark(self: Self<List>, id: string, isDone: boolean): void {
  const item = self.state.items.find((one) => one.id === id)
  if (item !== undefined) item.isDone = isDone
}

export const todos = entity(
  import.meta,
  'todo',
  { add, mark },
  {
    initial: (): List => ({ items: [] }),
    args: { add: [z.string().trim().min(1).max(200)], mark: [z.string(), z.boolean()] },
    allow: ({ user, key }) => key === user,
  },
)

import { entity, type Self } from '../../index.ts'

interface List {
  count: number
  items: { text: string; isDone: boolean }[]
}

export function count(self: Self<List>): void {
  self.state.count += 1
}

function fill(self: Self<List>, texts: readonly string[]): void {
  self.state.items = texts.map((text) => ({ text, isDone: false }))
}

function tick(self: Self<List>, index: number): void {
  self.state.items[index]!.isDone = true
}

export const lists = entity(
  import.meta,
  'list',
  { count, fill, tick },
  { initial: (): List => ({ count: 0, items: [] }), allow: () => true },
)

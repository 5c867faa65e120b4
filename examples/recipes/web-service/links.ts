import { entity, type Self } from 'greenroom'

interface Link {
  target: string | undefined
  visits: number
}

export function pointTo(self: Self<Link>, target: string): void {
  self.state.target = target
}

export function visit(self: Self<Link>): string | undefined {
  // A key that nobody has set stays unchanged, and so takes no room in the store.
  if (self.state.target !== undefined) self.state.visits += 1
  return self.state.target
}

const initial = (): Link => ({ target: undefined, visits: 0 })
export const links = entity(import.meta, 'link', { pointTo, visit }, { initial })

import type { MeshEvent } from '../../../../observe.ts'
import { eventually } from '../../../support/eventually.ts'

export interface Collected<T> extends AsyncDisposable {
  readonly all: readonly T[]
  /** @param ms on an idle machine */
  until(what: string, holds: (all: readonly T[]) => boolean, ms?: number): Promise<void>
}

/** Reads a follower in the background. Disposal leaves it, and throws its error if it has failed. */
export function collect<T>(items: AsyncGenerator<T, void>): Collected<T> {
  const all: T[] = []
  const read = async (): Promise<void> => {
    for await (const item of items) all.push(item)
  }
  const reading = read()
  reading.catch(() => {})
  return {
    all,
    until: async (what, holds, ms) => {
      await eventually(what, () => holds(all), ms)
    },
    [Symbol.asyncDispose]: async () => {
      await items.return()
      await reading
    },
  }
}

/** Counts the events of a type about the actor with this name. */
export function countOf(events: readonly MeshEvent[], type?: string, name?: string): number {
  return events.filter((event) => event.type === type && 'actor' in event && event.actor?.name === name).length
}

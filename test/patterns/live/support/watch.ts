import type { LiveChanges, LiveEntry, LiveReader } from '../../../../index.ts'
import type { TestActor } from '../../../../testing/index.ts'

/** Entries as sorted `key=value` texts. */
export function shown(entries: readonly LiveEntry<unknown>[]): string[] {
  return entries.map(({ key, value }) => `${key}=${JSON.stringify(value)}`).toSorted()
}

export async function listAt(actor: Pick<TestActor, 'act'>, reader: LiveReader<unknown>): Promise<string[]> {
  return shown(await actor.act(() => reader.list()))
}

/** The next item of a watch, as texts. */
export async function nextOf(watch: AsyncGenerator<LiveChanges<unknown>, never>): Promise<Record<string, string[]>> {
  const { added, removed } = (await watch.next()).value
  return { added: shown(added), removed: shown(removed) }
}

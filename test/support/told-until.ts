import { within } from './within.ts'

/** Collects items until `enough` holds, then closes the generator. */
export async function toldUntil<T>(
  items: AsyncGenerator<T, void>,
  enough: (all: readonly T[]) => boolean,
): Promise<T[]> {
  const all: T[] = []
  const read = async (): Promise<void> => {
    for await (const item of items) {
      all.push(item)
      if (enough(all)) return
    }
  }
  await within('what is followed', read())
  return all
}

import { type FieldStore, type Store, StoreFailed } from './store.ts'

type Opened = FieldStore & Partial<AsyncDisposable>

/** The methods for fields of a built-in store, whose code loads at the first use. */
export function lazyFields(
  location: string,
  open: () => Promise<Opened>,
): FieldStore & Pick<Store, 'supportsNot' | 'supportsAnyLimit'> & { close: () => Promise<void> } {
  let opening: Promise<Opened> | undefined
  let isClosed = false
  const fields = async (): Promise<Opened> => {
    if (isClosed) throw new StoreFailed(`the store ${location} is closed`)
    opening ??= open()
    return await opening
  }
  return {
    supportsNot: true,
    supportsAnyLimit: true,
    queryByFields: async (query) => await (await fields()).queryByFields(query),
    countByFields: async (filter) => await (await fields()).countByFields(filter),
    staleKinds: async (versions) => await (await fields()).staleKinds(versions),
    setFields: async (rows) => await (await fields()).setFields(rows),
    indexFields: async (layout, options) => await (await fields()).indexFields(layout, options),
    async close() {
      isClosed = true
      // A failure to open has gone to the method that caused it.
      const opened = await opening?.catch(() => undefined)
      await opened?.[Symbol.asyncDispose]?.()
    },
  }
}

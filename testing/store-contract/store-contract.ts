import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import type { Store } from '../../durable/store/store.ts'
import type { Law } from './samples.ts'

/** Opens a new handle of one database, as the default export of a store's module does. */
export type OpenStore = () => Store | Promise<Store>

/** One rule of the contract of stores, as a test for any test runner. */
export interface StoreLaw {
  /** The rule in words, for the test's title. */
  readonly name: string
  /** Tests the rule on a new database, and closes the handles that it has opened. Rejects if the store breaks it. */
  readonly check: () => Promise<void>
}

/**
 * Returns the tests that every {@link Store} must pass. The built-in stores pass the same ones.
 *
 * The tests assert with `node:assert`, so any runner can run them. They have no timeout of their own. The rules of an
 * optional method pass if the store lacks that method. No test cuts the power, so check yourself that `commit` waits
 * for the disk.
 *
 * @param newDatabase is called once for each test. It creates an empty database, and returns a function that opens a
 *   handle of it. Some tests open several handles at a time. Removing the database afterwards is up to you.
 * @throws InvalidArgument if `newDatabase` is not a function
 * @example
 * ```ts
 * import { test } from 'node:test'
 * import { storeContract } from 'greenroom/store'
 *
 * const laws = await storeContract(async () => {
 *   const url = await createEmptyDatabase()
 *   return () => openMyStore(url)
 * })
 * for (const { name, check } of laws) test(name, check)
 * ```
 */
export async function storeContract(newDatabase: () => OpenStore | Promise<OpenStore>): Promise<StoreLaw[]> {
  if (typeof newDatabase !== 'function')
    throw new InvalidArgument(`storeContract takes a function that creates a database, got ${showGiven(newDatabase)}`)
  // A store imports greenroom/store in production too, where it must not load the tests.
  const { ROW_LAWS } = await import('./row-laws.ts')
  const { TIMER_LAWS } = await import('./timer-laws.ts')
  const { QUERY_LAWS } = await import('./query-laws.ts')
  return Object.entries({ ...ROW_LAWS, ...TIMER_LAWS, ...QUERY_LAWS }).map(([name, law]) => ({
    name,
    check: async () => await checkLaw(law, await newDatabase()),
  }))
}

async function checkLaw(law: Law, open: OpenStore): Promise<void> {
  if (typeof open !== 'function')
    throw new InvalidArgument(
      `the function given to storeContract must return a function that opens the store, got ${showGiven(open)}`,
    )
  const handles = new Set<Store>()
  const close = async (store: Store): Promise<void> => {
    handles.delete(store)
    await store[Symbol.asyncDispose]()
  }
  const openTracked = async (): Promise<Store> => {
    const store = await open()
    handles.add(store)
    return store
  }
  try {
    await law(await openTracked(), { open: openTracked, close })
  } catch (error) {
    // The broken rule says more than a failure to close after it.
    await Promise.allSettled([...handles].map(close))
    throw error
  }
  await Promise.all([...handles].map(close))
}

// Every actor loads this file. The stores load when an actor serves entities.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { readEnv } from '../../node/input/environment.ts'
import * as option from '../../node/input/option-types.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { readStoreUrl } from './store-url.ts'

export interface StoreFeatureOptions {
  /**
   * Where this root and its descendants keep entities. Give `sqlite:PATH`, `postgres://USER:PASSWORD@HOST/DATABASE`,
   * `memory:`, or the `file:` URL of a module whose default export opens a `Store`. Actors that this root runs for
   * other members use the same store. Default: `GREENROOM_STORE`, or else in a named mesh a SQLite file in the state
   * directory.
   */
  readonly store?: string
}

export interface StoreSettings {
  /** A checked URL. It may hold a password, so it goes only to children on this machine. */
  readonly store?: string | undefined
  /** Why `GREENROOM_STORE` cannot be used. Only an actor that needs a store fails with it. */
  readonly storeError?: string | undefined
  /** The name of the store that `memory:` stands for. Each test mesh has its own. */
  readonly memoryStore?: string | undefined
}

/** Chooses the store of an actor's entities. */
export const entityStore: Feature<StoreFeatureOptions, StoreSettings> = {
  options: { store: option.unlessFalsy(readStoreUrl) },
  configure(options) {
    const variable = readEnv('GREENROOM_STORE')
    try {
      return { store: options.store ?? (variable && readStoreUrl(variable, 'GREENROOM_STORE')) }
    } catch (error) {
      return { storeError: (error as Error).message }
    }
  },
  inherit: ({ store, storeError, memoryStore }) => ({ store, storeError, memoryStore }),
  configureChild({ store, on }) {
    if (!store) return undefined
    if (on === undefined) return { store: readStoreUrl(store, 'store') }
    throw new InvalidArgument(
      "store cannot be combined with 'on', because credentials are not sent to other hosts: give the hosting root a 'store', or set GREENROOM_STORE there",
    )
  },
}

import { InvalidArgument } from '../../node/errors/errors.ts'
import type { StoreSchema } from '../store/migrations.ts'
import type { Store } from '../store/store.ts'

/** What an actor knows of the store that a transaction must reach. */
export interface StorePlace {
  /** Quoted. */
  readonly schema: string
  readonly id: string | undefined
  /** Names the store in messages. */
  readonly description: string
}

/** @throws InvalidArgument unless the store is in PostgreSQL */
export function placeOf({ id, location }: Store, schema: StoreSchema | undefined): StorePlace {
  if (schema?.name === undefined) throw needsPostgres(location)
  return { schema: schema.name, id, description: `the store ${location}` }
}

export function needsPostgres(location: string): InvalidArgument {
  return new InvalidArgument(
    `a transaction cannot reach the store ${location}: set 'store' or GREENROOM_STORE to the URL of the application's PostgreSQL, also in tests`,
  )
}

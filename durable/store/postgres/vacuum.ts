// Finds what keeps PostgreSQL from removing the store's dead rows.
import { describeSession, type Session } from './index-builder.ts'
import type { Pool } from './pool.ts'

/** A transaction is named in a warning when it is this old, or this many transactions behind. @limit Internal, with VACUUM_LAG */
const VACUUM_WAIT_MS = 300_000
const VACUUM_LAG = 50_000

/** Any role sees a session's lag, but the start of its transaction only for its own. A vacuum holds up no other. */
const FIND_OLDEST = `
  select pid, "user", application, slot from (
    select pid, usename "user", application_name application, null slot, xact_start since, greatest(age(backend_xid), age(backend_xmin)) lag
      from pg_stat_activity where coalesce(datname = current_database(), true) and usename is not null and query !~* '^vacuum'
    union all select 0, null, null, null, prepared, age(transaction) from pg_prepared_xacts where database = current_database()
    union all select 0, null, null, slot_name::text, null, age(xmin) from pg_replication_slots) holders
  where lag >= ${VACUUM_LAG} or (lag is not null and since < now() - interval '${VACUUM_WAIT_MS} ms')
  order by lag desc, since limit 1`

/** Names the transaction or slot that holds vacuum up, with a cure. The text has no age, so it is logged only once. @throws StoreFailed */
export async function findVacuumBlocker(pool: Pool): Promise<string | undefined> {
  const [holder] = await pool.query<Session & { slot: string | null }>(FIND_OLDEST)
  if (holder === undefined) return undefined
  if (holder.slot === null) return describeSession(holder)
  return `the replication slot ${JSON.stringify(holder.slot)}: end the long query on its standby, or drop the slot`
}

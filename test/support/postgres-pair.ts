// A PostgreSQL primary with a synchronous standby.
import { eventually } from './eventually.ts'
import { type Place, type Postgres, type PostgresOptions, startPostgres } from './postgres.ts'

const REPLICATION_MS = 30_000

/**
 * A failover is `primary.crash()` and `promote()`. `rebuildStandby()` then prepares the next one.
 * `standby.crash()` takes the standby away, and commits wait until `standby.start()`.
 */
export class PostgresPair implements AsyncDisposable {
  primary: Postgres
  /** Between `promote` and `rebuildStandby`, this is the deposed primary. */
  standby: Postgres

  private constructor(primary: Postgres, standby: Postgres) {
    this.primary = primary
    this.standby = standby
  }

  /** Takes about two seconds. @param standbyPlace default: beside the primary */
  static async start(options: PostgresOptions = {}, standbyPlace?: Place): Promise<PostgresPair> {
    await using servers = new AsyncDisposableStack()
    const primary = servers.use(await startPostgres(options))
    const pair = await PostgresPair.from(primary, standbyPlace)
    servers.move()
    return pair
  }

  /** Gives a running server a standby. */
  static async from(primary: Postgres, standbyPlace?: Place): Promise<PostgresPair> {
    await using servers = new AsyncDisposableStack()
    const standby = servers.use(await primary.startStandby(standbyPlace))
    const pair = new PostgresPair(primary, standby)
    await pair.#makeSynchronous()
    servers.move()
    return pair
  }

  /** Names both servers, the present primary first, and asks for the one that accepts writes. */
  get url(): string {
    const { primary, standby } = this
    const first = `${primary.address}:${primary.port}`
    const both = primary.url.replace(first, `${first},${standby.address}:${standby.port}`)
    return `${both}?target_session_attrs=read-write`
  }

  /** Promotes the standby, which must be running, and swaps the roles. It does not stop the deposed primary. */
  async promote(): Promise<void> {
    const { primary, standby } = this
    await standby.promote()
    this.primary = standby
    this.standby = primary
  }

  /** Makes the deposed primary a synchronous standby, with a new copy of the data. */
  async rebuildStandby(): Promise<void> {
    await this.standby.follow(this.primary)
    await this.#makeSynchronous()
  }

  /** Waits until the standby is synchronous, and has replayed all that the primary has on its disk now. */
  async untilReplicated(): Promise<void> {
    const [position] = await this.primary.sql('select pg_current_wal_flush_lsn() lsn')
    const caughtUp = `select from pg_stat_replication where sync_state = 'sync' and replay_lsn >= '${String(position!['lsn'])}'`
    await eventually(
      'the standby has caught up',
      async () => (await this.primary.sql(caughtUp)).length > 0,
      REPLICATION_MS,
    )
  }

  /** The process ids of the primary's sessions whose commit waits for the standby. */
  async waitingCommits(): Promise<number[]> {
    const rows = await this.primary.sql("select pid from pg_stat_activity where wait_event = 'SyncRep'")
    return rows.map((row) => Number(row['pid']))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.primary[Symbol.asyncDispose](), this.standby[Symbol.asyncDispose]()])
  }

  async #makeSynchronous(): Promise<void> {
    await this.primary.configure('synchronous_standby_names', '*')
    // Commits wait only after the checkpointer has read the setting, which it does before a checkpoint.
    await this.primary.sql('checkpoint')
    await this.untilReplicated()
  }
}

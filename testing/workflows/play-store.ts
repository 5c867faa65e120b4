// The store of one play in PostgreSQL: a schema of its own, which is dropped afterwards.
import { randomBytes } from 'node:crypto'
import { replicaHere } from '../../durable/replica/replica-state.ts'
import { openPool } from '../../durable/store/postgres/pool.ts'
import { statementCount } from '../../durable/store/postgres/statement-count.ts'

export class PlayStore {
  readonly url: string
  readonly #schema = `greenroom_check_${randomBytes(8).toString('hex')}`

  constructor(database: string) {
    // Of two parameters, the last counts.
    this.url = `${database}${database.includes('?') ? '&' : '?'}schema=${this.#schema}`
  }

  get isBusy(): boolean {
    return statementCount.open > 0
  }

  /** Whether a transaction's request waits for the replica's next poll. Call it as that replica. @throws StoreFailed */
  async hasRequests(): Promise<boolean> {
    const { schema, store } = replicaHere()
    const inbox = await schema!.inbox!(store.id)
    return (await inbox.heads()).heads.length > 0
  }

  /** @param from the URLs of modules from which `pg` is resolved @throws StoreFailed */
  async drop(from: readonly string[]): Promise<void> {
    await using pool = openPool(this.url, from)
    await pool.query(`drop schema if exists ${this.#schema} cascade`)
  }
}

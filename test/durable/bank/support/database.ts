// The bank's PostgreSQL: a primary and a synchronous standby on two hosts, and their faults.
import { setTimeout as delay } from 'node:timers/promises'
import { onTestFinished } from 'vitest'
import { type Endpoint, pointFloatingAddress } from '../../../hosts/support/firewall.ts'
import type { Host } from '../../../hosts/support/network.ts'
import { STEP_MS } from '../../../package/support/code-hosts.ts'
import { eventually } from '../../../support/eventually.ts'
import { PostgresPair } from '../../../support/postgres-pair.ts'
import type { Place, Postgres } from '../../../support/postgres.ts'

/** How the replicas find the primary. */
export type Route = 'a floating address' | 'a URL with two hosts'

export const TABLES = ['entities', 'receipts', 'timers', 'meta']

/** No host has this address. The router of the test's network translates it. */
const FLOATING: Endpoint = { address: '198.19.0.1', port: 5432 }
/** After the first commit waits, the other replicas have this long to send theirs. */
const GATHER_MS = 500

/** It ends with the test. Each fault leaves a primary with a running synchronous standby. */
export class Database {
  readonly #pair: PostgresPair
  readonly #router: readonly string[]

  private constructor(pair: PostgresPair, router: readonly string[]) {
    this.#pair = pair
    this.#router = router
  }

  static async start(router: readonly string[], first: Host, second: Host): Promise<Database> {
    const pair = await PostgresPair.start(placeOf(first), placeOf(second))
    onTestFinished(async () => await pair[Symbol.asyncDispose]())
    pointFloatingAddress(router, FLOATING, pair.primary)
    return new Database(pair, router)
  }

  get primary(): Postgres {
    return this.#pair.primary
  }

  urlFor(route: Route): string {
    if (route === 'a URL with two hosts') return this.#pair.url
    return Object.assign(new URL(this.primary.url), { hostname: FLOATING.address, port: FLOATING.port }).href
  }

  async restartPrimary(downMs: number): Promise<void> {
    await this.primary.crash()
    await delay(downMs)
    await this.primary.start()
  }

  async restartStandby(downMs: number): Promise<void> {
    await this.#stopStandby()
    await delay(downMs)
    await this.#pair.standby.start()
  }

  /** The replicas find only a read-only server for a while. */
  async failOver(readOnlyMs: number): Promise<void> {
    await this.primary.crash()
    pointFloatingAddress(this.#router, FLOATING, this.#pair.standby)
    await delay(readOnlyMs)
    await this.#promote()
    await this.#pair.rebuildStandby()
  }

  /** The restart makes the commits visible that waited for the standby, and the failover then loses them. */
  async failOverAfterLoneRestart(visibleMs: number): Promise<void> {
    await this.#stopStandby()
    await delay(GATHER_MS)
    await this.restartPrimary(0)
    await delay(visibleMs)
    await this.primary.crash()
    await this.#pair.standby.start()
    await this.#promote()
    await this.#pair.rebuildStandby()
  }

  /** Promotes the standby while the replicas are still connected to the primary. For a while, both accept writes. */
  async depose(overlapMs: number): Promise<void> {
    await this.#promote()
    await delay(overlapMs)
    await this.#pair.rebuildStandby()
  }

  /** Holds the lock that `ALTER TABLE` and `VACUUM FULL` take. */
  async lock(table: string, ms: number): Promise<void> {
    await using administrator = await this.primary.connect()
    await administrator.query(`begin; lock greenroom.${table}`)
    const isWaitedFor = async (): Promise<boolean> =>
      (await administrator.query('select from pg_locks where not granted')).rows.length > 0
    await eventually('a replica waits for the lock', isWaitedFor, STEP_MS)
    await delay(ms)
  }

  async #stopStandby(): Promise<void> {
    await this.#pair.standby.crash()
    const commitWaits = async (): Promise<boolean> => (await this.#pair.waitingCommits()).length > 0
    await eventually('a commit waits for the standby', commitWaits, STEP_MS)
  }

  async #promote(): Promise<void> {
    await this.#pair.promote()
    pointFloatingAddress(this.#router, FLOATING, this.primary)
  }
}

function placeOf({ address, command }: Host): Place {
  return { address, namespace: command }
}

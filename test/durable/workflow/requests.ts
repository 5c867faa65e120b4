// Makes requests to the `listener` of fixtures/limited-jobs.ts, each in a transaction or not, and checks what comes of them.
import { setTimeout as pause } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import type { RunStartOptions } from '../../../index.ts'
import { type Rng, seeded, wholeBetween } from '../../simulator/rng.ts'
import type { Postgres } from '../../support/postgres.ts'
import type { declareJobs } from './fixtures/limited-jobs.ts'
import { DAY } from './support.ts'
import { persistently } from './trees.ts'

type Listener = ReturnType<typeof declareJobs>['listener']
type Run = ReturnType<Listener['get']>

/** A plain call has failed, as in a long outage. It may apply at any time, so its run proves nothing. */
class Unknown extends Error {}

/** Use it as an actor. */
export class Requests {
  readonly misordered: object[] = []
  checked = 0
  readonly #listener: Listener
  readonly #random: Rng
  readonly #postgres: (() => Postgres) | undefined

  /** @param postgres returns the store's present server. Without it, all requests are plain. */
  constructor(listener: Listener, seed: number, postgres?: () => Postgres) {
    this.#listener = listener
    this.#random = seeded(seed)
    this.#postgres = postgres
  }

  async play(key: string): Promise<void> {
    try {
      await this.#play(key)
    } catch (error) {
      if (!(error instanceof Unknown)) throw error
    }
    await pause(200)
  }

  /** Starts of which the first counts, maybe a cancel, debounces of which the last counts, and signals. */
  async #play(key: string): Promise<void> {
    const run = this.#listener.get(key)
    const debounces = wholeBetween(this.#random, 0, 3)
    const delayMs = debounces > 0 ? DAY : 0
    for (const first of [0, -1]) await this.#request(run, { delayMs }, (given) => given.start(first))
    if (debounces > 0 && this.#random() < 0.5) await this.#request(run, {}, (given) => given.cancel())
    for (let first = 1; first <= debounces; first++)
      await this.#request(run, { replace: true, delayMs: first < debounces ? DAY : 0 }, (given) => given.start(first))
    for (const next of [11, 12, 13, null]) await this.#request(run, {}, (given) => given.signal('next', next))
    const [result] = await Promise.allSettled([run.result()])
    const expected = { status: 'fulfilled', value: [debounces, 11, 12, 13] }
    if (!isDeepStrictEqual(result, expected)) this.misordered.push({ key, expected, result })
    this.checked++
  }

  async #request(run: Run, options: RunStartOptions, make: (run: Run) => Promise<boolean>): Promise<void> {
    const postgres = this.#random() < 0.5 ? this.#postgres : undefined
    if (postgres === undefined) {
      await make(run.with(options)).catch((cause: unknown) => Promise.reject(new Unknown('', { cause })))
      return
    }
    const id = crypto.randomUUID()
    await persistently(async () => {
      await using client = await postgres().connect()
      await client.query('create table if not exists made (id text primary key)')
      await client.query('begin')
      // The answer to an earlier commit may have been lost.
      const { rowCount } = await client.query('insert into made values ($1) on conflict do nothing', [id])
      if (rowCount === 1) await make(run.with({ ...options, transaction: client }))
      await client.query('commit')
    })
  }
}

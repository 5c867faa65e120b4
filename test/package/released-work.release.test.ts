// Failing, parked and scheduled work in the stores of the releases, as compiled packages.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { type Release, releasesSince } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { BankMachine, poll, stop } from './support/bank-machine.ts'
import { asPackage } from './support/builds.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const JOBS = fixtureScript(new URL('fixtures/bank/jobs.ts', import.meta.url))

/** The last migration of each store in each release. */
const MIGRATIONS: Partial<Record<Release, Record<string, number>>> = {
  '0.4.0': { SQLite: 2, PostgreSQL: 3 },
  '0.5.0': { SQLite: 3, PostgreSQL: 4 },
  '0.6.0': { SQLite: 3, PostgreSQL: 5 },
  '0.7.0': { SQLite: 3, PostgreSQL: 6 },
}

let postgres: Postgres | undefined
beforeAll(async () => {
  if (whyNoPostgres() === undefined) postgres = await startPostgres()
})
afterAll(async () => await postgres?.[Symbol.asyncDispose]())

async function newStore(kind: string, name: string): Promise<string> {
  return kind === 'SQLite' ? `sqlite:${join(runtime.path, `${name}.db`)}` : await postgres!.newDatabase()
}

/** Returns the file's path. */
async function exportTo(name: string, machine: BankMachine, store: string): Promise<string> {
  const file = join(runtime.path, name)
  await machine.greenroom('entities', 'export', file, '--store', store)
  return file
}

describe.each(releasesSince('0.4.0'))('the work that release %s has stored', { timeout: INSTALL_MS }, (release) => {
  test.for(['SQLite', 'PostgreSQL'] as const)(
    'on %s opens whole: failing, parked and scheduled',
    async (kind, { skip }) => {
      skip(kind === 'PostgreSQL' && postgres === undefined, whyNoPostgres())
      const store = await newStore(kind, 'work')
      const older = new BankMachine(join(runtime.path, 'old'), await asPackage(release))
      const newer = new BankMachine(join(runtime.path, 'new'), await asPackage())
      const jobs = new StoredJobs(newer, store)
      {
        await using _replica = await startJobs(older, store, { FAULTY: '1' })
        await poll('all work has failed', async () => (await jobs.failing()).length === 4)
        await poll('the schedule has run', async () => (await jobs.stateOf('tick')).length > 0)
      }
      expect(await lastMigration(kind, store)).toBe(MIGRATIONS[release]![kind])
      const failing = await jobs.failing()
      expect(failing.map(({ status }) => status)).toEqual(['parked', 'parked', 'failing', 'failing'])
      expect(failing).toEqual(await new StoredJobs(older, store).failing())

      const theirs = await exportTo('theirs.jsonl', older, store)
      const imported = await newStore(kind, 'imported')
      await newer.greenroom('entities', 'import', theirs, '--store', imported)
      for (const [i, from] of [store, imported].entries())
        expect(readFileSync(await exportTo(`ours-${i}.jsonl`, newer, from), 'utf8')).toBe(readFileSync(theirs, 'utf8'))

      const ticksBefore = (await jobs.stateOf('tick')).length
      // The schedule must miss a time.
      await delay(1_000)
      const upgradedAt = Date.now()
      await using _replica = await startJobs(newer, store)
      await poll('the failing work has run', async () => (await jobs.stateOf('a')).length === 2)
      expect(await jobs.failing()).toEqual(failing.slice(0, 2))
      await newer.greenroom('entities', 'retry', 'job', 'a', '--store', store)
      await poll('the parked work has run', async () => (await jobs.stateOf('a')).length === 4)
      expect((await jobs.stateOf('a')).map(String).toSorted()).toEqual([
        'failing send',
        'failing timer',
        'parked send',
        'parked timer',
      ])

      // One run stands for the times that were missed, and only the schedule's stored row knows of those.
      await poll('the schedule runs on', async () => (await jobs.stateOf('tick')).length > ticksBefore + 1)
      const ticks = await jobs.stateOf('tick')
      expect(ticks[ticksBefore]).toBeLessThan(upgradedAt)
      expect(new Set(ticks).size).toBe(ticks.length)
    },
  )
})

async function startJobs(machine: BankMachine, store: string, env = {}): Promise<AsyncDisposable> {
  const replica = await machine.start(machine.write('jobs.js', JOBS), [store], env)
  await replica.waitForLine('serving', 30_000)
  return { [Symbol.asyncDispose]: async () => await stop(replica) }
}

async function lastMigration(kind: string, store: string): Promise<unknown> {
  if (kind === 'PostgreSQL')
    return (await postgres!.sql('select migration from greenroom.meta', store))[0]!['migration']
  using database = new DatabaseSync(store.slice('sqlite:'.length))
  return database.prepare('select migration from meta').get()!['migration']
}

/** The kind `job` of a store, as a machine's command shows it. */
class StoredJobs {
  readonly #machine: BankMachine
  readonly #store: string

  constructor(machine: BankMachine, store: string) {
    this.#machine = machine
    this.#store = store
  }

  /** The parked work comes first. */
  async failing(): Promise<{ status: string }[]> {
    const output = await this.#machine.greenroom('entities', 'failing', '--store', this.#store, '--json')
    return output
      .split('\n')
      .filter(Boolean)
      .map((line) => JSON.parse(line) as { status: string })
  }

  async stateOf(key: string): Promise<(string | number)[]> {
    const output = await this.#machine.greenroom('entities', 'show', 'job', key, '--store', this.#store, '--json')
    return (JSON.parse(output) as { state?: (string | number)[] }).state ?? []
  }
}

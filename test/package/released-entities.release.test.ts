// Entities and their stores between this build and the releases, as compiled packages.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { releasesSince } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { BankMachine, outputOf, poll, stop } from './support/bank-machine.ts'
import { asPackage, type Build } from './support/builds.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const MEMBER = `
import { run, sleep } from 'greenroom'
import { accounts } from './bank.js'
const [name, store] = process.argv.slice(2)
async function main() {
  console.log('serving')
  await sleep(600_000)
}
await run(main, { name, store, modules: [accounts], profile: 'lan' })
`

/** Takes a key that each member serves, and calls it at both. The other member passes the call on. */
const CALLER = `
import { groupMembers, run, sleep, waitForActor } from 'greenroom'
import { accounts, depositLater, read, sendBonus, servedBy } from './bank.js'

async function keyServedBy(name) {
  for (let n = 0; ; n++) {
    const key = process.argv[2] + n
    if ((await accounts.get(key).run(servedBy)) === name) return key
  }
}
async function exercise(key, members) {
  const inTurn = []
  for (const member of [...members, ...members]) inTurn.push(await member.call('account#deposit', key, 1))
  const repeated = []
  for (const member of members) repeated.push(await member.call('account#deposit', { key, id: 'order' }, 10))
  const burst = (member) => Array.from({ length: 20 }, () => member.call('account#deposit', key, 1))
  await Promise.all(members.flatMap(burst))
  return { inTurn, repeated, state: await accounts.get(key).run(read) }
}
/** A key gets a timer of its own, and a send from a key of the other member. */
async function defer(key, other) {
  await accounts.get(key).run(depositLater, 10, 1000)
  await accounts.get(other).run(sendBonus, key, 2000)
  while ((await accounts.get(key).read()).cents < 3000) await sleep(50)
  return await accounts.get(key).run(read)
}
async function main() {
  while (groupMembers('entity:account').length < 2) await sleep(20)
  const members = [await waitForActor('old'), await waitForActor('new')]
  const [ofOld, ofNew] = [await keyServedBy('old'), await keyServedBy('new')]
  const served = [await exercise(ofOld, members), await exercise(ofNew, members)]
  const nested = [
    await members[0].call('account#forward', ofOld, ofNew, 100),
    await members[1].call('account#forward', ofNew, ofOld, 100),
  ]
  const deferred = await Promise.all([defer(ofOld, ofNew), defer(ofNew, ofOld)])
  console.log(JSON.stringify({ served, nested, deferred }))
}
await run(main, { profile: 'lan' })
`

/** A replica with a schedule. With FAULTY set, it stores timers and sends, which then fail. */
const JOBS = `
import { entity, run, sleep } from 'greenroom'
function note(self, text) {
  if (process.env.FAULTY) throw new Error('declined')
  self.state.push(text)
}
const noteOnce = (self, text) => note(self, text)
const tick = (self) => void self.state.push(self.scheduledAt.getTime())
function plan(self) {
  self.setTimer('failing', 0, note, 'failing timer')
  self.setTimer('parked', 0, noteOnce, 'parked timer')
  self.setTimer('distant', 86_400_000, note, 'distant timer')
  self.send(jobs.get('a'), note, 'failing send')
  self.send(jobs.get('a'), noteOnce, 'parked send')
}
const jobs = entity(import.meta, 'job', { note, noteOnce, tick, plan }, {
  initial: () => [],
  retries: { noteOnce: { attempts: 1 } },
  schedules: { tick: { cron: '* * * * * *' } },
})
async function main() {
  if (process.env.FAULTY) await jobs.get('a').run(plan)
  console.log('serving')
  await sleep(600_000)
}
await run(main, { store: process.argv[2], modules: [jobs], profile: 'lan' })
`

/** The last migration of each store in release 0.4.0. */
const MIGRATIONS = { SQLite: 2, PostgreSQL: 3 }

const ORDER = { key: 'ada', id: 'order-1' }
const TRANSFER = { key: 'ada', id: 'transfer-1' }
const ADA =
  "{ cents: 5, notes: Map(1) { 2001-09-09T01:46:40.000Z => [ 1180591620717411303424n, -0, Uint8Array(2) [ 0, 255 ], 'é😀' ] } }"

let postgres: Postgres | undefined
beforeAll(async () => {
  if (whyNoPostgres() === undefined) postgres = await startPostgres()
})
afterAll(async () => await postgres?.[Symbol.asyncDispose]())

async function newStore(kind: string, name: string): Promise<string> {
  return kind === 'SQLite' ? `sqlite:${join(runtime.path, `${name}.db`)}` : await postgres!.newDatabase()
}

async function startMember(
  machine: BankMachine,
  name: string,
  store: string,
  env: Record<string, string> = {},
): Promise<AsyncDisposable> {
  const member = await machine.start(machine.write('member.js', MEMBER), [name, store], env)
  await member.waitForLine('serving', 30_000)
  return { [Symbol.asyncDispose]: async () => await stop(member) }
}

/** Leaves states and receipts in a store, a timer and a send that cannot succeed yet, and half of a nested call. */
async function fill(machine: BankMachine, store: string): Promise<void> {
  await using _member = await startMember(machine, 'bank', store, { FAULTY: '1' })
  await machine.call('account#deposit', ORDER, 5)
  await machine.greenroom('call', 'bank', 'account#annotate', 'ada')
  await machine.greenroom('call', 'bank', 'account#depositLater', 'bob', '0', '20')
  await machine.greenroom('call', 'bank', 'account#sendBonus', 'ada', '"bob"', '300')
  const forward = ['call', 'bank', 'account#forward', JSON.stringify(TRANSFER), '"eve"', '7']
  expect(await machine.failureOf(...forward)).toContain('failed after the inner call')
}

async function expectWhole(machine: BankMachine, store: string): Promise<void> {
  await using _member = await startMember(machine, 'bank', store)
  expect(await machine.call('account#deposit', ORDER, 5)).toBe(5)
  expect(await machine.call('account#read', 'ada')).toBe(ADA)
  // The inner call must get the id that it had in the other build, or it would commit twice.
  expect(await machine.call('account#forward', TRANSFER, 'eve', 7)).toBe(7)
  const hasBonuses = async (): Promise<boolean> => (await machine.call('account#read', 'bob')) === '{ cents: 320 }'
  await poll('the timer and the send have run', hasBonuses)
}

/** Returns the file's path. */
async function exportTo(name: string, machine: BankMachine, store: string): Promise<string> {
  const file = join(runtime.path, name)
  await machine.greenroom('entities', 'export', file, '--store', store)
  return file
}

describe.each(releasesSince('0.3.0'))('with release %s', { timeout: INSTALL_MS }, (release) => {
  let released: Build
  let current: Build
  beforeAll(async () => {
    released = await asPackage(release)
    current = await asPackage()
  }, INSTALL_MS)

  describe.each(['SQLite', 'PostgreSQL'])('on %s', (kind) => {
    const reason = kind === 'PostgreSQL' ? whyNoPostgres() : undefined

    test('a member of each build serves one store with its timers and sends, and each build calls both', async ({
      skip,
    }) => {
      skip(reason !== undefined, reason)
      const store = await newStore(kind, 'shared')
      const older = new BankMachine(join(runtime.path, 'old'), released)
      const newer = new BankMachine(join(runtime.path, 'new'), current)
      await using root = await older.up('alpha')
      await newer.greenroom('join', await older.greenroom('invite', '--address', root.address))
      await using _old = await startMember(older, 'old', store)
      await using _new = await startMember(newer, 'new', store)

      const outcome = { inTurn: [1, 2, 3, 4], repeated: [14, 14], state: '{ cents: 54 }' }
      for (const [keyPrefix, machine] of Object.entries({ older, newer })) {
        const caller = await machine.start(machine.write('caller.js', CALLER), [keyPrefix])
        expect(JSON.parse(await outputOf(caller))).toEqual({
          served: [outcome, outcome],
          nested: [154, 154],
          deferred: ['{ cents: 3154 }', '{ cents: 3154 }'],
        })
      }
    })

    test('its store and its export open whole in this build', async ({ skip }) => {
      skip(reason !== undefined, reason)
      const store = await newStore(kind, 'written')
      const machine = new BankMachine(runtime.path, released)
      await fill(machine, store)
      const theirs = await exportTo('theirs.jsonl', machine, store)
      expect(readFileSync(theirs, 'utf8')).toMatch(/"type":"end","entities":[1-9],"timers":2,"receipts":[1-9]/)

      machine.install(current)
      const ours = await exportTo('ours.jsonl', machine, store)
      expect(readFileSync(ours, 'utf8')).toBe(readFileSync(theirs, 'utf8'))
      await expectWhole(machine, store)

      const imported = await newStore(kind, 'imported')
      await machine.greenroom('entities', 'import', theirs, '--store', imported)
      await expectWhole(machine, imported)
    })
  })
})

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
      expect(await lastMigration(kind, store)).toBe(MIGRATIONS[kind])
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

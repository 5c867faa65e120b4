// Entities and their stores between this build and the releases, as compiled packages.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { oldestAndNewest, releasesSince } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { BankMachine, outputOf, poll, stop } from './support/bank-machine.ts'
import { asPackage } from './support/builds.ts'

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
import { accounts, deposit, depositLater, read, sendBonus, servedBy } from './bank.js'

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
  while ((await accounts.get(key).run(deposit, 0)) < 3000) await sleep(50)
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

const ORDER = { key: 'ada', id: 'order-1' }
const TRANSFER = { key: 'ada', id: 'transfer-1' }
const ADA =
  "{ cents: 5, notes: Map(1) { 2001-09-09T01:46:40.000Z => [ 1180591620717411303424n, -0, Uint8Array(2) [ 0, 255 ], 'é😀' ] } }"

/** Leaves states and receipts in a store, a timer and a send that cannot succeed yet, and half of a nested call. */
const FILLER = `
import { run, waitForActor } from 'greenroom'
import { accounts } from './bank.js'
async function main() {
  const bank = await waitForActor('bank')
  await bank.call('account#deposit', ${JSON.stringify(ORDER)}, 5)
  await bank.call('account#annotate', 'ada')
  await bank.call('account#depositLater', 'bob', 0, 20)
  await bank.call('account#sendBonus', 'ada', 'bob', 300)
  await bank.call('account#forward', ${JSON.stringify(TRANSFER)}, 'eve', 7).catch((error) => console.log(error.message))
}
await run(main, { name: 'bank', store: process.argv[2], modules: [accounts], profile: 'lan' })
`

let postgres: Postgres | undefined
beforeAll(async () => {
  if (whyNoPostgres() === undefined) postgres = await startPostgres()
})
afterAll(async () => await postgres?.[Symbol.asyncDispose]())

async function newStore(kind: string, name: string): Promise<string> {
  return kind === 'SQLite' ? `sqlite:${join(runtime.path, `${name}.db`)}` : await postgres!.newDatabase()
}

async function startMember(machine: BankMachine, name: string, store: string): Promise<AsyncDisposable> {
  const member = await machine.start(machine.write('member.js', MEMBER), [name, store])
  await member.waitForLine('serving', 30_000)
  return { [Symbol.asyncDispose]: async () => await stop(member) }
}

async function fill(machine: BankMachine, store: string): Promise<void> {
  const filler = await machine.start(machine.write('filler.js', FILLER), [store], { FAULTY: '1' })
  expect(await outputOf(filler)).toContain('failed after the inner call')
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

describe.each(['SQLite', 'PostgreSQL'])('on %s', { timeout: INSTALL_MS }, (kind) => {
  const reason = kind === 'PostgreSQL' ? whyNoPostgres() : undefined

  test.for(oldestAndNewest(releasesSince('0.3.0')))(
    'replicas of %s and of this build serve one store with its timers and sends, and each build calls both',
    async (release, { skip }) => {
      skip(reason !== undefined, reason)
      const store = await newStore(kind, 'shared')
      const older = new BankMachine(join(runtime.path, 'old'), await asPackage(release))
      const newer = new BankMachine(join(runtime.path, 'new'), await asPackage())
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
    },
  )

  test.for(releasesSince('0.3.0'))(
    'a store and an export of %s open whole in this build',
    async (release, { skip }) => {
      skip(reason !== undefined, reason)
      const store = await newStore(kind, 'written')
      const machine = new BankMachine(runtime.path, await asPackage(release))
      await fill(machine, store)
      const theirs = await exportTo('theirs.jsonl', machine, store)
      expect(readFileSync(theirs, 'utf8')).toMatch(/"type":"end","entities":[1-9],"timers":2,"receipts":[1-9]/)

      machine.install(await asPackage())
      const ours = await exportTo('ours.jsonl', machine, store)
      expect(readFileSync(ours, 'utf8')).toBe(readFileSync(theirs, 'utf8'))
      await expectWhole(machine, store)

      const imported = await newStore(kind, 'imported')
      await machine.greenroom('entities', 'import', theirs, '--store', imported)
      await expectWhole(machine, imported)
    },
  )
})

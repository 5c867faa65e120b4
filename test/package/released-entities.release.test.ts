// Entities and their stores between this build and the releases, as compiled packages.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { oldestAndNewest, releasesSince } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { BankMachine, outputOf, poll, stop } from './support/bank-machine.ts'
import { asPackage } from './support/builds.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const MEMBER = fixtureScript(new URL('fixtures/bank/member.ts', import.meta.url))
const CALLER = fixtureScript(new URL('fixtures/bank/caller.ts', import.meta.url))
const FILLER = fixtureScript(new URL('fixtures/bank/filler.ts', import.meta.url))

// The filler has made these two calls.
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

import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { openStore } from '../../../durable/store/open-store.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { ROOT_IS_UP } from '../../support/lines.ts'
import { Machine } from '../../support/machine.ts'
import { startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const UP = ['up', '--listen', '127.0.0.1:0']
const DEPOSIT = fileURLToPath(new URL('fixtures/deposit.ts', import.meta.url))

const newHost = (): Machine => new Machine(join(runtime.path, 'a'))
const sqlite = (name: string): string => `sqlite:${join(runtime.path, name)}`
const replacing = (host: Machine, id: string): Machine => host.with({ env: { GREENROOM_REPLACE_STORE: id } })

async function startAndStop(host: Machine, ...flags: string[]): Promise<void> {
  await using root = await host.start(...UP, ...flags)
  await root.waitForLine(ROOT_IS_UP, 30_000)
  root.kill('SIGTERM')
  await root.waitForExit()
}

/** Returns the id of the store, which it creates if that is missing. */
async function create(url: string): Promise<string> {
  await using store = await openStore(url)
  return store.id
}

/** Returns all that a replica on the host prints. */
async function deposit({ home }: Machine, GREENROOM_STORE: string): Promise<string> {
  const folders = { XDG_RUNTIME_DIR: join(home, 'run'), XDG_STATE_HOME: join(home, 'state') }
  await using program = await startProgram(DEPOSIT, { env: { ...folders, GREENROOM_MESH: 'studio', GREENROOM_STORE } })
  await program.waitForExit(30_000)
  return [...program.stdout, ...program.stderr].join('\n')
}

test('up drops --grants required only for --grants open, and a damaged file opens nothing', async () => {
  const host = newHost()
  await startAndStop(host, '--grants', 'required', '--tag', 'eu')
  for (const how of [[], ['--detach'], ['--dry-run']]) expect(await host.fail(...UP, ...how)).toContain('--grants open')
  await host.run(...UP, '--dry-run', '--grants', 'open')
  expect(await host.fail(...UP)).toContain('--grants open')
  await startAndStop(host, '--grants', 'open')
  await host.run(...UP, '--dry-run')
  writeFileSync(join(host.state, 'studio.kept', 'up-flags.json'), '[["--gra')
  expect(await host.fail(...UP)).toContain('--grants open')
})

test('up follows a store that has moved or is not mounted, and takes another only if it is told to', async () => {
  const host = newHost()
  const id = await create(sqlite('a.db'))
  await create(sqlite('other.db'))
  await startAndStop(host, '--store', sqlite('a.db'))
  for (const flags of [[], ['--store', sqlite('other.db')], ['--store', sqlite('new.db')], ['--store', 'memory:']])
    expect(await host.fail(...UP, ...flags)).toContain(`GREENROOM_REPLACE_STORE=${id}`)

  renameSync(join(runtime.path, 'a.db'), join(runtime.path, 'moved.db'))
  await startAndStop(host, '--store', sqlite('a.db'))
  await create(sqlite('a.db'))
  expect(await host.fail(...UP, '--store', sqlite('a.db'))).toContain(id)
  await startAndStop(host.with({ env: { GREENROOM_STORE: sqlite('moved.db') } }))

  expect(await replacing(host, 'yes').fail(...UP)).toContain(id)
  await startAndStop(replacing(host, id), '--store', sqlite('other.db'))
  await host.run(...UP, '--dry-run', '--store', sqlite('other.db'))
  expect(await replacing(host, id).fail(...UP)).toContain('GREENROOM_REPLACE_STORE=')
})

test('up keeps the grants and the store of a start by the last release, and shows no stored password', async () => {
  const host = newHost()
  const kept = join(host.state, 'studio.kept')
  mkdirSync(kept, { recursive: true, mode: 0o700 })
  const lastHad = (...flags: string[][]): void => writeFileSync(join(kept, 'up-flags.json'), JSON.stringify(flags))
  lastHad(['--allow-code'], ['--grants', 'required'])
  expect(await host.fail(...UP, '--dry-run')).toContain('--grants open')
  lastHad(['--store', sqlite('a.db')])
  const id = await create(sqlite('a.db'))
  expect(await host.fail(...UP, '--dry-run', '--store', sqlite('b.db'))).toContain(id)
  lastHad(['--store', 'postgres://ada:hunter2@db/shop'])
  expect(await host.fail(...UP, '--dry-run')).toMatch(/GREENROOM_REPLACE_STORE=postgres:\/\/ada@db\/shop$/)
  await replacing(host, 'postgres://ada@db/shop').run(...UP, '--dry-run')
})

test('a machine that is alone remembers the store of its replica', async () => {
  const host = newHost()
  expect(await deposit(host, sqlite('a.db'))).toBe('500')
  rmSync(join(runtime.path, 'a.db'))
  expect(await deposit(host, sqlite('a.db'))).toContain('GREENROOM_REPLACE_STORE=')
})

test.skipIf(whyNoPostgres() !== undefined)(
  'a host starts while its database is down, and its replicas then refuse another store',
  async () => {
    await using server = await startPostgres({ fsync: false })
    const host = newHost()
    const [own, other, missing] = ['own', 'other', 'missing'].map((schema) => `${server.url}?schema=${schema}`)
    const at = (GREENROOM_STORE: string | undefined): Machine => host.with({ env: { GREENROOM_STORE } })
    expect(await deposit(new Machine(join(runtime.path, 'b')), other!)).toBe('500')
    // The first replica makes the store, after the start.
    await startAndStop(at(own))
    expect(await deposit(host, own!)).toBe('500')
    const refusal = `GREENROOM_REPLACE_STORE=${await create(own!)}`
    for (const url of [other, missing, undefined]) expect(await at(url).fail(...UP)).toContain(refusal)
    await at(`${own}&application_name=renamed`).run(...UP, '--dry-run')

    await server.crash()
    await startAndStop(at(own))
    await startAndStop(at(other))
    await server.start()
    expect(await deposit(host, other!)).toContain(refusal)
  },
)

// Workflows and many kinds in a mesh and a store that a release without them shares, as compiled packages.
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { startPostgres, whyNoPostgres } from '../support/postgres.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { BankMachine, stop } from './support/bank-machine.ts'
import { asPackage } from './support/builds.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const COUNTERS = fixtureScript(new URL('fixtures/many-kinds/counters.ts', import.meta.url))
const OLDER = fixtureScript(new URL('fixtures/many-kinds/older.ts', import.meta.url))
const NEWER = fixtureScript(new URL('fixtures/many-kinds/newer.ts', import.meta.url))

describe.for(['SQLite', 'PostgreSQL'] as const)('release 0.4.0 on %s', { timeout: INSTALL_MS }, (kind) => {
  test('works beside 100 workflows, and its export keeps their runs', async ({ skip }) => {
    skip(kind === 'PostgreSQL' && whyNoPostgres() !== undefined, whyNoPostgres())
    await using postgres = kind === 'PostgreSQL' ? await startPostgres() : undefined
    const newStore = async (name: string) => (await postgres?.newDatabase()) ?? `sqlite:${join(runtime.path, name)}`
    const [store, imported] = [await newStore('shared.db'), await newStore('imported.db')]
    const older = new BankMachine(join(runtime.path, 'old'), await asPackage('0.4.0'))
    const newer = new BankMachine(join(runtime.path, 'new'), await asPackage())
    for (const machine of [older, newer]) machine.write('counters.js', COUNTERS)
    const oneMachine = { XDG_RUNTIME_DIR: runtime.path, XDG_STATE_HOME: runtime.path }
    const startNewer = (at: string) => newer.start(newer.write('newer.js', NEWER), [at], oneMachine)

    const replica = await startNewer(store)
    await replica.waitForLine('serving', 30_000)
    const released = await older.start(older.write('older.js', OLDER), [store], oneMachine)
    expect(await released.waitForLine('added', 30_000)).toBe('added 1')
    await replica.waitForLine('waiting', 60_000)
    await stop(replica)
    await stop(released)

    const file = join(runtime.path, 'all.jsonl')
    await older.greenroom('entities', 'export', file, '--store', store)
    await older.greenroom('entities', 'import', file, '--store', imported)
    const resumed = await startNewer(imported)
    expect(await resumed.waitForLine('result', 30_000)).toBe(`result ${(200 * 201) / 2}`)
    expect(await resumed.waitForExit()).toEqual({ code: 0, signal: null })
  })
})

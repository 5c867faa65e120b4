// Stores, replicas and commands for the tests in which this build meets the last release.
import { join } from 'node:path'
import { afterAll, beforeAll, type TestContext } from 'vitest'
import { waitForActor } from '../../../index.ts'
import { execute } from '../../support/installed.ts'
import { lastReleaseFixture } from '../../support/last-release.ts'
import { type Postgres, startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { WITHOUT_AUDITS } from './support.ts'

export const THIS_BUILD = 'this build'
export const LAST_BUILD = 'the last release'

export type Build = typeof LAST_BUILD | typeof THIS_BUILD
export type Database = 'SQLite' | 'PostgreSQL'
export type Builds = ReturnType<typeof useBuilds>

interface Replica extends AsyncDisposable {
  stop(signal: NodeJS.Signals): Promise<void>
}

/** Gives the file a PostgreSQL server, and each of its tests a folder. The replicas make no audits of their queues. */
export function useBuilds() {
  let postgres: Postgres | undefined
  beforeAll(async () => {
    if (whyNoPostgres() === undefined) postgres = await startPostgres({ fsync: false })
  })
  afterAll(async () => await postgres?.[Symbol.asyncDispose]())
  const folder = useRuntimeDir()

  async function newStore(database: Database, { skip }: TestContext): Promise<string> {
    if (database === 'SQLite') return `sqlite:${join(folder.path, 'depot.db')}`
    skip(postgres === undefined, whyNoPostgres())
    return await postgres!.newDatabase()
  }

  async function startFixture(name: string, build: Build, store: string, fixture: URL): Promise<Program> {
    const args = [name, store, folder.path]
    if (build === THIS_BUILD) return await startProgram(fixture, { args, nodeArgs: WITHOUT_AUDITS })
    const file = await lastReleaseFixture(fixture, ['witness.ts'])
    return await startProgram(file, { args, fromModules: true, env: { GREENROOM_QUEUE_AUDITS: 'off' } })
  }

  async function startReplica(name: string, build: Build, store: string, fixture: URL): Promise<Replica> {
    const program = await startFixture(name, build, store, fixture)
    await program.waitForLine('serving', 30_000)
    // An actor joins the groups of its kinds in a later version of its record.
    await waitForActor(name, { where: ({ groups }) => groups.some((group) => group.startsWith('entity:')) })
    const stop = async (signal: NodeJS.Signals): Promise<void> => {
      program.kill(signal)
      await program.waitForExit(30_000)
    }
    return { stop, [Symbol.asyncDispose]: async () => await stop('SIGTERM') }
  }

  async function runCommand(sources: string, ...args: string[]): Promise<string> {
    return await execute(process.execPath, [join(sources, 'cli/index.ts'), ...args], folder.path)
  }

  return { folder, newStore, startFixture, startReplica, runCommand }
}

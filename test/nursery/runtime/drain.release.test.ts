import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { groupMembers, joinMesh, openNursery, readHistory, readVitals } from '../../../index.ts'
import { HOST_WAIT_MS } from '../../../nursery/supervision/restart-policy.ts'
import { fakeClock, openTestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { releasedBuild } from '../../support/released.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

const STRICT = { strategy: 'one-for-one', maxRestarts: 0 } as const
const CURRENT = join(import.meta.dirname, '../../..')

/** Runs `main` as a root of a build, in the mesh 'library'. It has that build's exports as `greenroom`. */
async function startRoot(build: string, main: string, options: object): Promise<Program> {
  const folder = await mkdtemp(join(tmpdir(), 'greenroom-drain-'))
  onTestFinished(async () => await rm(folder, { recursive: true }))
  await writeFile(
    join(folder, 'root.mjs'),
    `import * as greenroom from ${JSON.stringify(join(build, 'index.ts'))}
    await greenroom.run(async () => { ${main} }, ${JSON.stringify({ mesh: 'library', ...options })})`,
  )
  return await startProgram(join(folder, 'root.mjs'), { fromModules: true })
}

async function startHost(build: string, name: string): Promise<Program> {
  const host = await startRoot(build, 'await greenroom.sleep(600_000)', { name, allowSpawn: true })
  await eventually('the host is known', () => groupMembers('greenroom:hosts').some((one) => one.name === name), 60_000)
  return host
}

test.for(['0.1.0', '0.2.0'] as const)(
  'a host of release %s that leaves is a planned stop, and so is SIGTERM to the moved actor',
  { timeout: INSTALL_MS },
  async (release) => {
    const build = await releasedBuild(release)
    await using _mesh = await joinMesh({ mesh: 'library', history: true })
    const old = await startHost(build, 'old')
    let fresh: Program | undefined
    await openNursery(async (nursery) => {
      const replica = await nursery.startActor('replica', { on: ['old', 'new'], drainMs: 60_000 })
      fresh = await startHost(CURRENT, 'new')
      old.kill('SIGTERM')
      await eventually('it has moved', () => nursery.report.children[0]!.host?.name === 'new', 60_000)
      process.kill((await readVitals(replica)).pid, 'SIGTERM')
      await eventually('it is restarted', () => nursery.report.children[0]!.restartCount === 2)
      await replica.ping()
      nursery.cancel()
    }, STRICT)
    const ends = await Array.fromAsync(readHistory({ types: ['ended', 'lost'] }))
    expect(ends.filter((entry) => 'type' in entry && entry.what !== 'cancelled')).toEqual([])
    expect(ends.length).toBeGreaterThan(2)
    fresh!.kill('SIGTERM')
    await Promise.all([old.waitForExit(), fresh!.waitForExit()])
  },
)

test(
  'an owner of release 0.2.0 restarts an actor that has drained on this build',
  { timeout: INSTALL_MS },
  async () => {
    const build = await releasedBuild('0.2.0')
    await using _mesh = await joinMesh({ mesh: 'library' })
    const host = await startHost(CURRENT, 'new')
    const owner = await startRoot(
      build,
      `await greenroom.waitForActor('new')
    await greenroom.openNursery(async (nursery) => {
      const replica = await nursery.startActor('replica', { on: 'new', drainMs: 60_000 })
      process.kill((await greenroom.readVitals(replica)).pid, 'SIGTERM')
      while (nursery.report.children[0].restartCount === 0) await greenroom.sleep(20)
      await replica.ping()
      nursery.cancel()
    }, { strategy: 'one-for-one' })`,
      {},
    )
    expect(await owner.waitForExit(60_000)).toEqual({ code: 0, signal: null })
    host.kill('SIGTERM')
    await host.waitForExit()
  },
)

test('after a planned stop, a supervisor waits a bounded time for a host', async () => {
  await using mesh = await openTestMesh({ logLevel: 'error' })
  const first = await mesh.startActor('host', { allowSpawn: true })
  const hasMoved = Promise.withResolvers<void>()
  const supervising = mesh.act(async () => {
    await eventually('the host is known', () => groupMembers('greenroom:hosts').length === 1)
    await openNursery(async (nursery) => {
      const replica = await nursery.startActor('replica', { on: 'host' })
      await first.leave()
      await eventually('a restart has found no host', () => nursery.report.children[0]!.restartCount === 2)
      await mesh.startActor('host', { allowSpawn: true })
      await replica.ping()
      hasMoved.resolve()
    }, STRICT)
  })
  await Promise.race([hasMoved.promise, supervising])
  using clock = fakeClock()
  await mesh.actors[0]!.leave()
  const ms = await advanceUntil(clock, 'the supervisor gives up', supervising)
  expect(ms).toBeGreaterThan(HOST_WAIT_MS - 1_000)
  expect(await failureOf(supervising)).toMatchObject({ code: 'TOO_MANY_RESTARTS', cause: { code: 'BOOT_FAILED' } })
})

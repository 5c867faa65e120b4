import { expect, test } from 'vitest'
import { groupMembers, joinMesh, openNursery } from '../../../index.ts'
import { readHistory, readVitals } from '../../../observe.ts'
import { HOST_WAIT_MS } from '../../../nursery/supervision/restart-policy.ts'
import { fakeClock, openTestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { lastReleaseFixture } from '../../support/last-release.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

const STRICT = { strategy: 'one-for-one', maxRestarts: 0 } as const
const HOST = new URL('fixtures/idle-host.ts', import.meta.url)
const OWNER = new URL('fixtures/restarting-owner.ts', import.meta.url)

async function startHost(name: string, build: 'this build' | 'last release'): Promise<Program> {
  const file = build === 'this build' ? HOST : await lastReleaseFixture(HOST)
  const host = await startProgram(file, { args: [name], fromModules: file !== HOST })
  await eventually('the host is known', () => groupMembers('greenroom:hosts').some((one) => one.name === name), 60_000)
  return host
}

test(
  'a host of the last release that leaves is a planned stop, and so is SIGTERM to the moved actor',
  { timeout: INSTALL_MS },
  async () => {
    await using _mesh = await joinMesh({ mesh: 'library', profile: 'lan', history: true })
    const old = await startHost('old', 'last release')
    let fresh: Program | undefined
    await openNursery(async (nursery) => {
      const replica = await nursery.startActor('replica', { on: ['old', 'new'], drainMs: 60_000 })
      fresh = await startHost('new', 'this build')
      old.kill('SIGTERM')
      await eventually('it has moved', () => nursery.report.children[0]!.hostingRoot?.name === 'new', 60_000)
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
  'an owner of the last release restarts an actor that has drained on this build',
  { timeout: INSTALL_MS },
  async () => {
    await using _mesh = await joinMesh({ mesh: 'library', profile: 'lan' })
    const host = await startHost('new', 'this build')
    const owner = await startProgram(await lastReleaseFixture(OWNER), { fromModules: true })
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

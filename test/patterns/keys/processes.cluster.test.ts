import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { claim, findActor, getArbiter, openNursery, run, type RunOptions } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { deadline } from '../../support/headroom.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { lastReleaseBuild } from '../../support/last-release.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { add, KEYS, tallies, watch } from './fixtures/tally.ts'

useRuntimeDir()
expectNothingLeft()

const MESH: RunOptions = { mesh: 'tallies', profile: 'lan' }

const addAll = () => Promise.all(KEYS.map((key) => tallies.get(key).run(add)))

async function startOwner(role: string, name: string): Promise<Program> {
  const program = await startProgram(new URL('fixtures/owner.ts', import.meta.url), {
    args: [role, JSON.stringify({ ...MESH, name })],
  })
  await program.waitForLine('ready', 20_000)
  return program
}

test.each([
  ['the end of run', 'owns', (owner: Program) => owner.endInput()],
  ['SIGTERM', 'owns', (owner: Program) => owner.kill('SIGTERM')],
  ["SIGTERM to the owner's parent", 'child', (owner: Program) => owner.kill('SIGTERM')],
])('%s hands the keys over', async (_title, role, stop) => {
  await run(async () => {
    await using first = await startOwner(role, 'first')
    await addAll()
    await using second = await startOwner('owns', 'second')
    stop(first)
    await first.waitForExit()
    expect(await addAll()).toMatchObject(KEYS.map(() => ({ count: 2, owner: 'second', lostAt: undefined })))
    expect(first.stderr).toEqual([])
    second.endInput()
    await second.waitForExit()
  }, MESH)
})

const LOST = KEYS.map(() => ({ count: 1, lostAt: expect.any(Number) }))

async function kill(owner: Program): Promise<void> {
  owner.kill('SIGKILL')
  await owner.waitForExit()
}

test('the only owner, a supervised child, gets lostAt when it is restarted after a kill', async () => {
  const play = () =>
    openNursery(
      async (nursery) => {
        await nursery.startActor('owner', { modules: [tallies] })
        const before = await addAll()
        expect(before).toMatchObject(KEYS.map(() => ({ lostAt: undefined })))
        process.kill(before[0]!.pid, 'SIGKILL')
        const retried = KEYS.map((key) => tallies.get(key).with({ retry: 'idempotent' }).run(add))
        expect(await Promise.all(retried)).toMatchObject(LOST)
        nursery.cancel()
      },
      { strategy: 'one-for-one' },
    )
  await run(play, { logLevel: 'error' })
})

test.for(['owner', 'gateway'])(
  'the only owner, a root, gets lostAt when it is restarted after a kill; the arbiter is the %s',
  { timeout: deadline(60_000) },
  async (arbiter) => {
    await using early = arbiter === 'owner' ? await startOwner('owns', 'owner') : undefined
    const play = async () => {
      await getArbiter()
      await using first = early ?? (await startOwner('owns', 'owner'))
      expect(await addAll()).toMatchObject(KEYS.map(() => ({ lostAt: undefined })))
      expect((await getArbiter()).portal.name).toBe(arbiter)
      await kill(first)
      await using second = await startOwner('owns', 'owner')
      expect(await addAll()).toMatchObject(LOST)
      second.endInput()
      await second.waitForExit()
    }
    await run(play, { ...MESH, name: 'gateway', logLevel: 'error' })
  },
)

test('a loss is told after every root that saw it has left', { timeout: deadline(60_000) }, async () => {
  const witness = async () => {
    await using owner = await startOwner('owns', 'owner')
    await addAll()
    await kill(owner)
    await eventually('it is gone', async () => (await findActor('owner')) === undefined, 20_000)
    return await startOwner('idles', 'later')
  }
  await using later = await run(witness, { ...MESH, logLevel: 'error' })
  expect(await run(addAll, { ...MESH, modules: [tallies], logLevel: 'error' })).toMatchObject(LOST)
  later.endInput()
  await later.waitForExit()
})

test(
  'the calls and streams of a frozen child end, and its keys open elsewhere',
  { timeout: deadline(40_000) },
  async () => {
    const play = () =>
      openNursery(async (nursery) => {
        await nursery.startActor('frozen', { modules: [tallies] })
        const { pid } = await tallies.get('one').run(add)
        const stream = tallies.get('one').run(watch)
        await stream.next()
        process.kill(pid, 'SIGSTOP')
        try {
          const call = failureOf(tallies.get('one').run(add), 20_000)
          await nursery.startActor('heir', { modules: [tallies] })
          expect(await failureOf(stream.next(), 20_000)).toMatchObject({ code: 'ACTOR_DIED', lost: true })
          expect(await call).toMatchObject({ code: 'ACTOR_DIED', mayHaveRun: true })
          expect(await tallies.get('one').run(add)).toMatchObject({
            count: 1,
            owner: 'heir',
            lostAt: expect.any(Number),
          })
        } finally {
          process.kill(pid, 'SIGCONT')
        }
        await eventually(
          'the first has keys again',
          async () => (await addAll()).some(({ owner }) => owner === 'frozen'),
          20_000,
        )
        expect(await tallies.get('one').run(add)).toMatchObject({ count: 2 })
        nursery.cancel()
      })
    await run(play, { logLevel: 'error' })
  },
)

test('an arbiter of the last release is refused by name, until it has left', { timeout: INSTALL_MS }, async () => {
  const old = await startProgram(new URL('../../discovery/shell/fixtures/any-release.ts', import.meta.url), {
    args: [JSON.stringify({ ...MESH, name: 'old' })],
    env: { LIBRARY_URL: pathToFileURL(join(await lastReleaseBuild(), 'index.ts')).href },
    fromModules: true,
  })
  await old.waitForLine('ready', 30_000)
  await run(
    async () => {
      await getArbiter()
      const refusal = await failureOf(tallies.get('one').run(add))
      expect(refusal).toMatchObject({ code: 'RELEASE_TOO_OLD', message: expect.stringMatching(/arbiter old \(/) })
      await (await claim('still-works')).release()
      old.endInput()
      await old.waitForExit()
      await eventually('a key answers', () => tallies.get('one').run(add), 40_000)
    },
    { ...MESH, modules: [tallies], logLevel: 'error' },
  )
})

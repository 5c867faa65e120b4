import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { claim, getArbiter, openNursery, run, type RunOptions } from '../../../index.ts'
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

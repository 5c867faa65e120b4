import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { assert, expect, test } from 'vitest'
import type { DoctorReport } from '../../cli/commands/doctor.ts'
import { claim, failAfter, run, topic, waitForActor } from '../../index.ts'
import { discovery, readVitals } from '../../observe.ts'
import packageJson from '../../package.json' with { type: 'json' }
import { greenroom } from '../cli/support/greenroom.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { type Program, startProgram } from '../support/program.ts'
import { ALL_RELEASES, oldestAndNewest, type Release, releasedBuild, releasesBefore } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { ask, count, fail, listen, mixed, nap, publish, take, whoAmI } from './fixtures/released-root.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

/** Starts a root of a release, with the directories of another machine. */
async function startReleased(release: Release): Promise<Program> {
  const machine = join(runtime.path, 'other')
  mkdirSync(machine, { mode: 0o700 })
  return await startProgram(new URL('fixtures/released-root.ts', import.meta.url), {
    fromModules: true,
    env: {
      RELEASED_LIBRARY: pathToFileURL(join(await releasedBuild(release), 'index.ts')).href,
      XDG_RUNTIME_DIR: machine,
      XDG_STATE_HOME: join(machine, 'state'),
    },
  })
}

test.each(oldestAndNewest(ALL_RELEASES))(
  'this build joins a mesh of %s, shares its calls and claims, and takes over as arbiter',
  { timeout: INSTALL_MS },
  async (release) => {
    await using program = await startReleased(release)
    const invitation = (await program.waitForLine(/^invitation /, 60_000)).split(' ')[1]!
    await run(
      async () => {
        const old = await waitForActor('old')
        for (const portal of [old, await waitForActor('old child')]) {
          expect(await portal.run(whoAmI)).toBe(portal.name)
          expect(await Array.fromAsync(portal.run(count, 3))).toEqual([1, 2, 3])
          await expect(portal.run(fail)).rejects.toMatchObject({ cause: { name: 'RangeError', code: 'SOLD_OUT' } })
          expect(await portal.run(ask, 'new')).toBe('new')
        }

        // Releases before 0.7.0 cannot lift the deadline of an ended block, but a stream never sends it.
        const { call, stream } = await failAfter(deadline(1_000), async () => {
          const left = { call: old.run(nap), stream: old.run(count, 100_000) }
          await left.stream.next()
          return left
        })
        const outcome = call.then(String, String)
        if (releasesBefore('0.7.0').includes(release)) assert.include(await outcome, 'upgrade old')
        expect(await Array.fromAsync(stream)).toHaveLength(99_999)

        await old.run(take, 'theirs')
        await using ours = await claim('ours')
        await expect(claim('theirs', { wait: false })).rejects.toMatchObject({ code: 'NAME_TAKEN' })
        await expect(old.run(take, 'ours')).rejects.toMatchObject({ cause: { code: 'NAME_TAKEN' } })

        // 0.2.0 calls itself 0.1.0, and 0.1.0 has no topics.
        expect((await readVitals(old)).versions.greenroom).toBe(release === '0.2.0' ? '0.1.0' : release)
        await using news = await topic<string>('news').subscribe()
        await (release === '0.1.0' ? publish('news', 'hello') : old.run(publish, 'news', 'hello'))
        expect((await news.next()).value).toBe('hello')
        // Each side's first message on a topic reaches the other, although a release advertises no topics.
        for (const name of release === '0.1.0' ? [] : ['first', 'second']) {
          const heard = old.run(listen, name)[Symbol.asyncIterator]()
          expect((await heard.next()).value).toBe('subscribed')
          await using answers = await topic<string>(`${name} answer`).subscribe()
          await publish(name, 'to the old')
          await old.run(publish, `${name} answer`, 'to the new')
          expect([(await heard.next()).value, (await answers.next()).value]).toEqual(['to the old', 'to the new'])
          await heard.return?.()
        }
        const { findings } = JSON.parse((await greenroom('doctor', '-m', 'mixed', '--json')).stdout) as DoctorReport
        const versions = findings.find(({ check }) => check === 'versions')?.what
        expect(versions).toContain(`${release} (old)`)
        expect(versions).toContain(`${packageJson.version} (new)`)

        program.kill('SIGTERM')
        await program.waitForExit()
        await eventually('this root is the arbiter', () => discovery.snapshot().arbiter?.name === 'new', 15_000)
        expect(ours.held).toBe(true)
      },
      { name: 'new', join: invitation, modules: [mixed], profile: 'lan' },
    )
  },
)

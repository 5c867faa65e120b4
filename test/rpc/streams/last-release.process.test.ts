import { expect, test } from 'vitest'
import { run, waitForActor } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { lastReleaseFixture } from '../../support/last-release.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { talkers, talkTo } from '../fixtures/talkers.ts'

useRuntimeDir()
expectNothingLeft()

test('streams and contexts work to and from the last release', { timeout: INSTALL_MS }, async () => {
  const sizes = [1, 1, 1, 300_000, 300_000, 300_000, 5]
  const main = async () => {
    const fixture = await lastReleaseFixture(new URL('../fixtures/talkers.ts', import.meta.url))
    await using program = await startProgram(fixture, { fromModules: true })
    await program.waitForLine('ready', 30_000)
    const old = await waitForActor('old')
    expect(await talkTo('old')).toEqual(sizes)
    expect(await old.run(talkTo, 'new')).toEqual(sizes)
    program.kill('SIGTERM')
    await program.waitForExit()
  }
  await run(main, { name: 'new', mesh: 'talkers', profile: 'lan', logLevel: 'error', modules: [talkers] })
})

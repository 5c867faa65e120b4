import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { claim, run, singleton, waitForActor } from '../../index.ts'
import { redirectLogs } from '../../node/actor/log.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { failureOf } from '../support/failure-of.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { type Program, startProgram } from '../support/program.ts'
import { type Release, releasedBuild, releasesSince } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { take } from './fixtures/released-root.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

/** Starts a root of a release. @param machine its directories; default those of this process */
async function startReleased(release: Release, machine?: string): Promise<{ program: Program; invitation: string }> {
  if (machine !== undefined) mkdirSync(machine, { mode: 0o700 })
  const program = await startProgram(new URL('fixtures/released-root.ts', import.meta.url), {
    fromModules: true,
    env: {
      RELEASED_LIBRARY: pathToFileURL(join(await releasedBuild(release), 'index.ts')).href,
      ...(machine !== undefined && { XDG_RUNTIME_DIR: machine, XDG_STATE_HOME: join(machine, 'state') }),
    },
  })
  return { program, invitation: (await program.waitForLine(/^invitation /, 60_000)).split(' ')[1]! }
}

test.each(['0.1.0', '0.7.0'] as const)(
  'a singleton with replicas waits under an arbiter of %s, names it, and runs when that has gone',
  { timeout: INSTALL_MS },
  async (release) => {
    const lines: string[] = []
    onTestFinished(redirectLogs((line) => lines.push(line)))
    const { program, invitation } = await startReleased(release, join(runtime.path, 'other'))
    await using _program = program
    await run(
      async () => {
        const runs: string[] = []
        const leading = singleton('job', () => runs.push('new'), { replicas: 1 })
        await eventually('it warns', () => lines.some((line) => line.includes('upgrade the arbiter old')), 30_000)
        expect(runs).toEqual([])
        expect(await failureOf((await waitForActor('old')).run(take, 'job'))).toMatchObject({
          cause: { code: 'NAME_TAKEN' },
        })
        program.kill('SIGTERM')
        expect(await leading).toBe(1)
      },
      { name: 'new', join: invitation, profile: 'lan' },
    )
  },
)

test.each(['0.6.0', ...releasesSince('0.7.0')] as const)(
  'tokens rise when a mesh restarts with its root of %s first',
  { timeout: INSTALL_MS },
  async (release) => {
    const tokenOfJob = () => run(async () => (await claim('job')).token.order, { mesh: 'mixed', profile: 'lan' })
    const orders = [await tokenOfJob()]
    for (let restarts = 0; restarts < 2; restarts++) {
      await using program = (await startReleased(release)).program
      orders.push(await tokenOfJob())
      program.kill('SIGTERM')
      await program.waitForExit()
    }
    expect(orders).toEqual([...new Set(orders)].toSorted())
  },
)

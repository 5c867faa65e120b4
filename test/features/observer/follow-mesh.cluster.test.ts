import { expect, test } from 'vitest'
import { currentActor, joinMesh, observeMesh, waitForActor } from '../../../index.ts'
import { greenroom, startGreenroom } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

const troupe = new URL('../../cli/fixtures/troupe.ts', import.meta.url)

test('logs --follow continues with a root that restarts at once, with its identity and a new address', async () => {
  await using gate = await startProgram(troupe, { args: ['studio', '1', 'gate'] })
  await gate.waitForLine('is ready', 20_000)
  await using logs = await startGreenroom('logs', '--follow', '--mesh', 'studio')
  // The command must connect through the root that stays.
  expect(await greenroom('call', 'gate', 'troupe#mutter', '"hello"', '--mesh', 'studio')).toMatchObject({ code: 0 })
  await logs.waitForLine('hello', 15_000)
  const ids = new Set<string>()
  for (const life of ['first life', 'second life']) {
    await using _ = await joinMesh({ mesh: 'studio', name: 'rex', identity: 'kept', listen: ['127.0.0.1:0'] })
    const { id, log } = currentActor()
    ids.add(id)
    // A new subscription does not include earlier lines.
    using _logging = setInterval(() => log.warn(life), 500)
    await logs.waitForLine(life, 15_000)
  }
  expect(ids.size).toBe(1)
  for (const program of [logs, gate]) {
    program.kill('SIGTERM')
    await program.waitForExit()
  }
})

/** Starts a root named `busy`, and freezes it once this process has found it. */
async function startFrozen(): Promise<AsyncDisposable & { id: string }> {
  const busy = await startProgram(troupe, { args: ['studio', '1', 'busy'] })
  await busy.waitForLine('is ready', 20_000)
  const { id } = await waitForActor('busy')
  busy.kill('SIGSTOP')
  return {
    id,
    [Symbol.asyncDispose]: async () => {
      busy.kill('SIGCONT')
      busy.kill('SIGTERM')
      await busy.waitForExit()
    },
  }
}

test.each(['logs', 'events'] as const)('past %s name a root that does not answer in time', async (kind) => {
  await using _ = await joinMesh({ mesh: 'studio', name: 'rex' })
  await using observer = await observeMesh()
  await using busy = await startFrozen()
  expect(await Array.fromAsync<object>(observer[kind]({ recent: 10, follow: false, timeoutMs: 500 }))).toContainEqual({
    at: expect.any(Number),
    type: 'silent',
    actor: { name: 'busy', id: busy.id },
    why: 'no answer within 500 ms',
  })
})

test.each([
  ['the latest event', ['--recent', '1'], { code: 0, stdout: expect.stringContaining('"seenBy"') }],
  ['a mistyped name', ['nobody'], { code: 4 }],
])('events still reports %s while a root does not answer', async (_, args, expected) => {
  await using _mesh = await joinMesh({ mesh: 'studio', name: 'rex' })
  await using _busy = await startFrozen()
  expect(await greenroom('events', ...args, '--json', '--mesh', 'studio')).toMatchObject(expected)
})

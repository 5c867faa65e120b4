import { expect, test } from 'vitest'
import { currentActor, joinMesh } from '../../../index.ts'
import { greenroom, startGreenroom } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

test('logs --follow continues with a root that restarts at once, with its identity and a new address', async () => {
  const troupe = new URL('../../cli/fixtures/troupe.ts', import.meta.url)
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

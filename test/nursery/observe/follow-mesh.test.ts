import { expect, test } from 'vitest'
import { currentActor, joinMesh, observeMesh } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

test('an observer follows a root that restarts at once, with its identity and a new address', async () => {
  const troupe = new URL('../../cli/fixtures/troupe.ts', import.meta.url)
  await using gate = await startProgram(troupe, { args: ['studio', '1', 'gate'] })
  await gate.waitForLine('is ready', 20_000)
  await using observer = await observeMesh({ mesh: 'studio' })
  const lines = observer.logs({ actors: ['rex'], follow: true })
  const [texts, ids] = [new Set<string>(), new Set<string>()]
  const reading = Array.fromAsync(lines, (line) => 'text' in line && texts.add(line.text))
  try {
    for (const life of ['first life', 'second life']) {
      await using _ = await joinMesh({ mesh: 'studio', name: 'rex', identity: 'kept', listen: ['127.0.0.1:0'] })
      const { id, log } = currentActor()
      ids.add(id)
      // Lines from before the observer has subscribed are not sent.
      using _logging = setInterval(() => log.warn(life), 250)
      await eventually(`a line of its ${life} arrives`, () => texts.has(life), 15_000)
    }
  } finally {
    await Promise.all([lines.return(), reading])
  }
  expect(ids.size).toBe(1)
  gate.kill('SIGTERM')
  await gate.waitForExit()
})

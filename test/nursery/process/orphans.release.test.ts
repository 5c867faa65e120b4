import { expect, test } from 'vitest'
import { joinMesh, openNursery } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { isAlive, watchProcesses } from '../../support/process-watcher.ts'
import { startProgram } from '../../support/program.ts'
import { actors, whoAmI } from '../fixtures/actors.ts'

expectNothingLeft()

const program = new URL('../fixtures/tree-program.ts', import.meta.url)

test('a child under SIGSTOP is killed on cancel without delaying its siblings', async () => {
  await using _mesh = await joinMesh({ name: 'root', logLevel: 'error' })
  await openNursery(
    async (nursery) => {
      const [stopped, sibling] = await Promise.all(
        ['stopped', 'sibling'].map((name) => nursery.startActor(name, { modules: [actors] })),
      )
      const { pid } = await stopped!.run(whoAmI)
      const { pid: other } = await sibling!.run(whoAmI)
      process.kill(pid, 'SIGSTOP')
      nursery.cancel()
      await eventually('the sibling is gone', () => !isAlive(other))
      expect(isAlive(pid)).toBe(true)
      await eventually('the stopped one is gone', () => !isAlive(pid))
      expect(nursery.report.children[0]?.steps.map(({ step }) => step)).toEqual(['cancel', 'SIGTERM', 'SIGKILL'])
    },
    { graceMs: deadline(2_000) },
  )
})

test('an orphan under SIGSTOP exits on SIGCONT, and does not delay other orphans', async () => {
  const processes = watchProcesses()
  const root = await startProgram(program)
  await root.waitForLine('up')
  const [a = 0] = root.stdout.map((line) => Number(/\d+$/.exec(line)?.[0]))
  process.kill(a, 'SIGSTOP')
  root.kill('SIGKILL')
  await eventually('the others are gone', () => processes.list().length === 1)
  process.kill(a, 'SIGCONT')
  await processes.expectNoneLeft(1_000)
})

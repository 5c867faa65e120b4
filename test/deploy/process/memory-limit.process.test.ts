import { expect, onTestFinished, test } from 'vitest'
import { limitMemory } from '../../../deploy/process/memory-limit.ts'
import { spawnGroup } from '../../../patterns/program/process-group.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'

expectNothingLeft()

const startShell = (script: string) => spawnGroup('sh', ['-c', script], { stdio: ['ignore', 'pipe', 'inherit'] })

test('a memory limit counts descendants, and no other process', async () => {
  const large = startShell(`"${process.execPath}" -e 'kept = Buffer.alloc(1e8, 1); setTimeout(() => {}, 60000)' & wait`)
  const small = startShell('sleep 60')
  const exceeded = (pid: number): Promise<string> =>
    new Promise((onExceeded) => {
      const limited = {
        pid,
        measured: 'with descendants',
        collectGarbage: async () => {},
        onExceeded,
        kill: onExceeded,
      } as const
      onTestFinished(limitMemory(limited, 100))
    })
  const first = await Promise.race(
    [small, large].map(async (group) => ({ group, why: await exceeded(group.child.pid!) })),
  )
  for (const group of [large, small]) group.signalAll('SIGKILL')
  expect(first.group).toBe(large)
  expect(first.why).toContain('--memory allows 100 MiB')
})

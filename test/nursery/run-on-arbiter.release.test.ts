import { expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { beginning, withPrograms } from './support/singletons.ts'

useRuntimeDir()
expectNothingLeft()

test('runOnArbiter moves on from a frozen arbiter, whose work is cancelled when it resumes', () =>
  withPrograms(['first', 'second', 'third'], 'function', async (first, second, third) => {
    const before = await beginning(first)
    first.kill('SIGSTOP')
    const after = await Promise.any([beginning(second), beginning(third)])
    expect(after.order > before.order).toBe(true)
    first.kill('SIGCONT')
    // its scope is cancelled as soon as the process goes on
    await first.waitForLine(/^ends/, 1_000)
  }))

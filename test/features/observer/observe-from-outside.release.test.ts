import { expect, test } from 'vitest'
import { observeMesh } from '../../../index.ts'
import { GATE_TIMEOUT_MS } from '../../../features/observer/observer-connection.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()

test('an observer from outside keeps its gate after blocking its own event loop past the timeout', async () => {
  await using frank = await startProgram(new URL('../../nursery/fixtures/observed-program.ts', import.meta.url), {
    args: ['observed', 'frank'],
  })
  await frank.waitForLine(/^up/)
  await using observer = await observeMesh({ mesh: 'observed' })
  await observer.members()
  const { via: gate } = observer
  const members = observer.members()
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, GATE_TIMEOUT_MS + 100)
  expect((await members).map(({ name }) => name)).toContain('frank')
  expect(observer.via).toEqual(gate)
})

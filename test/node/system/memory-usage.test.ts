import { expect, test, vi } from 'vitest'
import { readVitals } from '../../../observe.ts'
import { openTestMesh } from '../../../testing/index.ts'

test('an actor reports its memory also where Node cannot read /proc', async () => {
  await using mesh = await openTestMesh()
  using _usage = vi.spyOn(process, 'memoryUsage').mockImplementation(() => {
    throw Object.assign(new Error('no such file or directory, uv_resident_set_memory'), { code: 'ENOENT' })
  })
  const { memory } = await mesh.act(() => readVitals())
  expect(memory.heapUsedBytes).toBeGreaterThan(0)
  expect(memory.rssBytes).toBeGreaterThan(memory.heapUsedBytes)
})

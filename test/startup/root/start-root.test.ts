import { readdirSync } from 'node:fs'
import { expect, test, vi } from 'vitest'
import { InvalidArgument, joinMesh, type MeshOptions } from '../../../index.ts'
import { residentRootOf } from '../../../admin.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

const runtimeDir = useRuntimeDir()
expectNothingLeft()

test.each<MeshOptions>([{ relay: 'offer' }, { portMapping: true }, { metrics: 'nowhere' }])(
  '%o is refused before a mesh is founded',
  async (options) => {
    await expect(joinMesh({ mesh: 'test', ...options })).rejects.toThrow(InvalidArgument)
    expect(readdirSync(runtimeDir.path)).toEqual([])
  },
)

test('a failed start releases the metrics port and the vote file', async () => {
  const first = await joinMesh({ metrics: ':0' })
  const { host } = new URL(first.actor.metricsUrl!)
  await first.leave()
  const options = { mesh: 'test', metrics: host, arbiter: { quorum: ['root', 'b', 'c'] } }
  await expect(joinMesh({ ...options, listen: [host] })).rejects.toMatchObject({ code: 'CANNOT_LISTEN' })
  await using second = await joinMesh(options)
  expect(second.actor.metricsUrl).toBe(first.actor.metricsUrl)
})

test('a preloaded module can choose the mesh through the environment', async ({ onTestFinished }) => {
  vi.stubEnv('GREENROOM_MESH', undefined)
  onTestFinished(() => void vi.unstubAllEnvs())
  await using _root = await joinMesh({ preload: ["data:text/javascript,process.env.GREENROOM_MESH='preloaded'"] })
  expect((await residentRootOf('preloaded')).hasSecret).toBe(true)
})

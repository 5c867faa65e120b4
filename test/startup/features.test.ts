import { expect, test } from 'vitest'
import { joinMesh } from '../../index.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { inheritedSettings, makeBootMessage } from '../../nursery/runtime/make-boot-message.ts'
import { FEATURES } from '../../startup/features.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'

useRuntimeDir()

const child = {
  name: 'child',
  modules: [],
  statespace: {},
  metadata: {},
  logLevel: 'warn',
  graceMs: 1,
  limits: {},
} as const
const ALL_ON = { mesh: 'market', allowChaos: true, allowDebug: true, history: true, grants: 'required' } as const

test('no two features have an option of the same name', () => {
  const names = FEATURES.flatMap(({ options = {} }) => Object.keys(options))
  expect(names).toEqual([...new Set(names)])
})

test("no inherited setting has the name of another one, or of a boot message's own field", async () => {
  await using _root = await joinMesh(ALL_ON)
  const runtime = currentRuntime()
  const names = [
    ...Object.keys(makeBootMessage(runtime, child, {})),
    ...FEATURES.flatMap((feature) => Object.keys(feature.inherit?.(runtime.options, runtime, undefined) ?? {})),
  ]
  expect(names).toEqual([...new Set(names)])
})

// A running program starts its children from whichever release is installed by then.
test('the boot message has the settings under the names that the last release uses', async () => {
  await using _root = await joinMesh(ALL_ON)
  const runtime = currentRuntime()
  expect(makeBootMessage(runtime, child, inheritedSettings(runtime))).toMatchObject({
    allowChaos: true,
    allowDebug: true,
    history: runtime.history!.directory,
    grantState: { trustsRoot: true },
    profile: 'loopback',
    stacks: 'tree',
    startMethod: 'process',
    warmActors: 2,
    preload: [],
  })
})

test("a spawn order cannot switch on what the host's root has left off", async () => {
  await using _root = await joinMesh({ mesh: 'market' })
  const order = { allowChaos: true, allowDebug: true, history: '/elsewhere', guest: 'greenroom:' }
  expect(Object.values(inheritedSettings(currentRuntime(), order)).filter(Boolean)).toEqual([])
})

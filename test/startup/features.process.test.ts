import { expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { startProgram } from '../support/program.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

/** The module at which each feature's own code begins. */
const CODE = {
  chaos: 'features/chaos/fault-injector',
  debug: 'features/debug/actor/actor-debugger',
  gateway: 'features/gateway/open-gateway',
  grants: 'features/grants/actor-grants',
  guest: 'features/guest/guest-actor',
  history: 'features/history/record-events',
  hosting: 'features/hosting/hosting',
  keys: 'patterns/keys/owner/owner',
  keyCalls: 'patterns/keys/caller/client',
  live: 'patterns/live/local-state',
  metrics: 'features/metrics/serve-metrics',
  observer: 'features/observer/open-observer',
}

async function featuresLoadedWith(options: object): Promise<string[]> {
  const root = await startProgram(new URL('./fixtures/list-modules.ts', import.meta.url), {
    args: [JSON.stringify(options)],
  })
  expect(await root.waitForExit(20_000)).toEqual({ code: 0, signal: null })
  return Object.entries(CODE).flatMap(([name, module]) => (root.stdout.includes(module) ? name : []))
}

test('a root loads no feature that it only allows', async () => {
  expect(await featuresLoadedWith({ mesh: 'plain', allowChaos: true, allowDebug: true })).toEqual([])
})

test('a root loads the features that its options switch on', async () => {
  const options = {
    mesh: 'full',
    gateway: '127.0.0.1:0',
    grants: 'required',
    history: true,
    allowSpawn: true,
    metrics: ':0',
  }
  expect(await featuresLoadedWith(options)).toEqual(['gateway', 'grants', 'history', 'hosting', 'metrics'])
})

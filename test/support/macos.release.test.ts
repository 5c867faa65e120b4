// Long: it runs other test files again, on the imitated macOS.
import assert from 'node:assert/strict'
import { expect, test } from 'vitest'
import { deadline } from './headroom.ts'
import { checkout } from './installed.ts'
import { macosVariables } from './macos.ts'
import { startProgram } from './program.ts'

const SAMPLE_MS = 600_000
/** The README's demo, and the subjects whose code differs on macOS. */
const SAMPLE = [
  'test/discovery/rendezvous/rendezvous.test.ts',
  'test/durable/replicas.process.test.ts',
  'test/durable/timers/retries.test.ts',
  'test/examples/examples.cluster.test.ts',
  'test/features/pages/login.test.ts',
  'test/node/network/network.process.test.ts',
  'test/nursery/one-cancels-all.process.test.ts',
  'test/nursery/process/orphans.process.test.ts',
  'test/patterns/program/run-process.process.test.ts',
  'test/rpc/streams/stream-cut.test.ts',
  'test/startup/root/handover.cluster.test.ts',
  'test/startup/root/resident-root.process.test.ts',
]

test('the imitation reaches a process that is started without variables', async () => {
  const fixture = new URL('fixtures/system-facts.ts', import.meta.url)
  const program = await startProgram(fixture, { args: ['ask'], env: macosVariables() })
  expect(JSON.parse(await program.waitForLine('platform'))).toEqual({
    platform: 'darwin',
    hasProc: false,
    hasAbstractSockets: false,
    hasLoopback: true,
    hasSecondLoopback: false,
    temporaryLength: 48,
    isTemporaryLinked: true,
  })
  await program.waitForExit()
})

test('a sample of the other tiers passes on the imitated macOS', { timeout: deadline(SAMPLE_MS) }, async () => {
  const vitest = await startProgram('node_modules/vitest/vitest.mjs', {
    args: ['run', '--maxWorkers=1', ...SAMPLE],
    cwd: checkout,
    env: { TEST_SYSTEM: 'macos', GREENROOM_TEST_FILES: undefined, NO_COLOR: '1' },
    fromModules: true,
  })
  const { code } = await vitest.waitForExit(SAMPLE_MS)
  assert.equal(code, 0, [...vitest.stdout, ...vitest.stderr].join('\n'))
  expect(vitest.stdout).toContainEqual(expect.stringMatching(`Test Files +${SAMPLE.length} passed`))
})

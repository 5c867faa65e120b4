import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

test('up stops in order after a SIGTERM that arrives during its start', async () => {
  // A root installs its SIGUSR2 handler last, just before it boots.
  const signal = "process.on('newListener', (name) => name === 'SIGUSR2' && process.kill(process.pid, 'SIGTERM'))"
  await using peer = await startProgram(new URL('../../../cli/index.ts', import.meta.url), {
    nodeArgs: ['--import', `data:text/javascript,${signal}`],
    args: ['up', '--mesh', 'studio', '--listen', '127.0.0.1:0'],
  })
  expect(await peer.waitForExit()).toEqual({ code: 143, signal: null })
  expect(peer.stderr.join('\n')).not.toContain('the function given to run()')
})

import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

const program = new URL('../../nursery/fixtures/loading-program.ts', import.meta.url)

test.each([
  ['of this machine alone loads nothing that reaches other hosts', [], ''],
  ['on a loopback port loads nothing that reaches other hosts', ['/ip4/127.0.0.1/tcp/0'], ''],
  ['on a WebSocket address loads that transport alone', ['ws://127.0.0.1:0'], 'websocket,ws'],
  ['on a nanomsg address loads that transport alone', ['sp+tcp://127.0.0.1:0'], 'pair-transport'],
  ['open to others loads the relay for its actors alone', ['/ip4/0.0.0.0/tcp/0'], '@libp2p/circuit-relay-v2'],
])('a root %s', async (_title, args, loaded) => {
  const root = await startProgram(program, { args })
  expect(await root.waitForExit(20_000)).toEqual({ code: 0, signal: null })
  expect(root.stdout).toEqual([`loaded: ${loaded}`])
})

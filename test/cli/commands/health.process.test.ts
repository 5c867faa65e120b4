import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { Machine } from '../../support/machine.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

test('health fails without a local peer and founds no mesh, passes beside one, and fails while it is frozen', async () => {
  const machine = new Machine(join(runtime.path, 'a'))
  expect(await machine.fail('health')).toContain("no program of mesh 'studio' is up on this machine")
  expect(existsSync(join(machine.state, 'studio.json'))).toBe(false)
  const rex = await machine.up('rex')
  const { id, pid } = rex
  await using peer = rex.program
  expect(JSON.parse(await machine.run('health', '--json'))).toMatchObject([{ name: 'rex', id, pid }])
  peer.kill('SIGSTOP')
  const check = await machine.start('health', '--timeout', '300ms')
  expect((await check.waitForExit()).code).toBe(1)
  expect(check.stderr.join()).toMatch(/rex \(process \d+\) is frozen.*no answer within 300 ms/)
  peer.kill('SIGCONT')
  await rex.stop()
})

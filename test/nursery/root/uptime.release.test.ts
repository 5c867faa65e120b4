import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { shareSecret } from '../../hosts/support/member.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const program = new URL('../fixtures/uptime-program.ts', import.meta.url)

test.each([
  ['a child takes its lost relay reservation again, and frees it when it ends', 'reservation'],
  ['a child that starts while its root is blocked gets its reservation later', 'blocked'],
  ['an actor forgets a sibling that it has cancelled', 'cancel'],
  ['a run() that has ended is garbage collected', 'runs'],
])('%s', async (_title, scene) => {
  await using root = await startProgram(program, { args: [scene], nodeArgs: ['--expose-gc'] })
  await root.waitForLine(/^done$/, 25_000)
  expect((await root.waitForExit()).code).toBe(0)
})

test.each([
  ['15 minutes behind takes a new secret', 15, /^done$/],
  ['three days behind warns that it cannot take a new secret', 3 * 24 * 60, /WARN.*72 hours ahead.*correct the clocks/],
])('a member %s', async (_title, minutes, line) => {
  const secret = randomBytes(32)
  const start = async (scene: string, ...args: string[]): Promise<Program> => {
    const machine = join(runtime.path, scene)
    shareSecret('uptime', [machine], secret)
    const env = { XDG_RUNTIME_DIR: machine, XDG_STATE_HOME: join(machine, 'state') }
    return await startProgram(program, { args: [scene, ...args], env })
  }
  await using rotating = await start('rotate')
  await using behind = await start('behind', String(minutes), await rotating.waitForLine('/tcp/'))
  await behind.waitForLine(line)
  for (const member of [behind, rotating]) {
    member.kill('SIGTERM')
    await member.waitForExit()
  }
})

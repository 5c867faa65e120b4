import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { ROOT_IS_UP } from '../../support/lines.ts'
import { Machine } from '../../support/machine.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

const directory = useRuntimeDir()
expectNothingLeft()
const machine = (name: string): Machine => new Machine(join(directory.path, name))
const secretOf = ({ state }: Machine): unknown =>
  (JSON.parse(readFileSync(join(state, 'studio.json'), 'utf8')) as { secret: string }).secret

test('ban --rotate replaces the secret of a laptop that has only run commands, and does not give it the new one', async () => {
  const [alpha, laptop] = [machine('alpha'), machine('laptop')]
  const root = await alpha.up('alpha')
  await laptop.run('join', await alpha.invite(root))
  const report = JSON.parse(await alpha.run('ban', 'laptop', '--rotate', '--json')) as unknown
  expect(report).toMatchObject({ banned: null, remaining: expect.arrayContaining(['alpha']), rotation: { epoch: 1 } })
  // The old secret still opens connections for a minute.
  await laptop.members()
  expect(secretOf(laptop)).not.toBe(secretOf(alpha))
  await root.stop()
})

test.each(['runs', 'is off'])(
  'a member that %s during a rotation joins and boots with its dead invitation',
  async (state) => {
    const [alpha, beta] = [machine('alpha'), machine('beta')]
    const root = await alpha.up('alpha')
    const first = await alpha.invite(root)
    await beta.run('join', first)
    const running = state === 'runs' ? await beta.up('beta') : undefined
    await alpha.run('rotate')
    await running?.stop()

    await beta.run('join', await alpha.invite(root))
    await beta.run('join', first)
    await machine('stranger').fail('join', first)
    const up = await beta.start('up', '--name', 'beta', '--listen', '127.0.0.1:0', '--join', first)
    await up.waitForLine(ROOT_IS_UP, 30_000)
    expect(await alpha.members()).toEqual(['alpha', 'beta'])

    up.kill('SIGTERM')
    await Promise.all([up.waitForExit(), root.stop()])
  },
)

test('a member boots with its invitation after that has expired, and the command has said when', async () => {
  const [alpha, beta] = [machine('alpha'), machine('beta')]
  const root = await alpha.up('alpha')
  const { invitation, expires } = JSON.parse(await alpha.invite(root, '--json')) as {
    invitation: string
    expires: number
  }
  expect((expires - Date.now()) / 3_600_000).toBeCloseTo(24, 1)
  await beta.run('join', invitation)
  await root.stop()

  const twoDaysOn = `const { now } = Date; Date.now = () => now() + ${48 * 3_600_000}`
  const later = { env: { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(twoDaysOn)}` } }
  const again = await alpha.with(later).up('alpha', root)
  expect(await machine('stranger').with(later).fail('join', invitation)).toContain('expired')
  const up = await beta.with(later).start('up', '--name', 'beta', '--listen', '127.0.0.1:0', '--join', invitation)
  await up.waitForLine(ROOT_IS_UP, 30_000)
  expect(await alpha.with(later).members()).toEqual(['alpha', 'beta'])

  up.kill('SIGTERM')
  await Promise.all([up.waitForExit(), again.stop()])
})

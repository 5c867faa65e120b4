import { mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { invite } from '../../../index.ts'
import { greenroom, greenroomWith, type Ran, startGreenroom } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { UP, up } from './resident.ts'
import { startOffice } from './support.ts'

const directory = useRuntimeDir()
expectNothingLeft()

const LONG = { timeout: deadline(180_000) }
test('the commands serve a guest machine', LONG, async () => {
  await using _peer = await up(await startGreenroom(...UP, '--gateway', '127.0.0.1:0'))
  await using _office = await startOffice()
  const home = join(directory.path, 'guest')
  mkdirSync(home, { mode: 0o700 })
  const guest = (line: string, ...more: string[]): Promise<Ran> =>
    greenroomWith(
      { XDG_RUNTIME_DIR: home, XDG_STATE_HOME: home, GREENROOM_MESH: 'market' },
      ...line.split(' '),
      ...more,
    )
  const says = (pattern: RegExp): object => ({ code: 0, stdout: expect.stringMatching(pattern) })
  const invited = await greenroom('invite', '--mesh', 'market', '--can', 'call shop#price', '--can', 'publish orders')
  expect(await guest(`join ${invited.stdout}`)).toMatchObject(says(/is a guest of mesh 'market'/))
  expect(await guest('can')).toMatchObject(says(/call shop#price, publish orders/))
  expect(await guest('call shop shop#price 14')).toMatchObject(says(/^42$/))
  expect(await guest('describe shop')).toMatchObject(says(/shop#price/))
  expect(await guest('publish orders tea')).toMatchObject({ code: 0, stderr: QUIET })
  expect((await guest('call shop vault#open')).stderr).toContain("greenroom invite --can 'call vault#open'")
  for (const command of ['arbiter', 'logs', 'events']) {
    const refused = await guest(command)
    expect(JSON.stringify(refused)).toMatch(/the right '(see|logs)' is missing/)
    expect(refused).toMatchObject({ code: 1 })
  }
  expect((await guest('bench')).stderr).toContain("--can 'call greenroom-bench#*'")
  expect(await guest('history')).toMatchObject({ code: 1, stderr: expect.not.stringContaining('has no entries') })
  expect((await guest('nng --rep tcp://127.0.0.1:0', '--can', 'call shop#price')).stderr).toContain('needs a member')
  expect((await guest('rotate')).stderr).toContain('needs a member')
  expect(await greenroom(.../revoke .*/.exec(invited.stderr)![0].split(' '))).toMatchObject(says(/^revoked/))
  expect((await guest('actors')).stderr).toContain('was revoked')

  await guest(`join ${await invite('market', { can: 'observe, end, call greenroom-bench#*' })}`)
  expect(await guest('bench --for 20ms')).toMatchObject({ code: 0, stderr: QUIET })
  expect(await guest('tree')).toMatchObject(says(/office[^]*shop/))
  expect(await guest('cancel shop')).toMatchObject({ code: 0 })
  expect(await guest('history')).toMatchObject(says(/guest .* used greenroom#cancelActor on shop/))
  expect(await guest('leave')).toMatchObject({ code: 0 })
  expect(readdirSync(join(home, 'greenroom'))).toEqual([])
})

import { mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { encodeInvitation, joinKeyOf } from '../../../discovery/admission/invitation-format.ts'
import { secretHere } from '../../../discovery/admission/stored-mesh.ts'
import { acceptInvitation, invite, joinMesh, observeMesh, waitForActor } from '../../../index.ts'
import { encodeGuestInvitation, readGuestInvitation } from '../../../rpc/guest/guest-invitation.ts'
import { greenroom, greenroomWith, type Ran, startGreenroom } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { ROOT_IS_UP } from '../../support/lines.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { releasedBuild } from '../../support/released.ts'
import { makeRuntimeDir, useRuntimeDir } from '../../support/runtime-dir.ts'
import { startOffice } from './support.ts'

const directory = useRuntimeDir()
expectNothingLeft()

const MARKET = { mesh: 'market' }
const LONG = { timeout: 180_000 }
const UP = 'up --mesh market --name peer --listen /ip4/127.0.0.1/tcp/0 --profile loopback'.split(' ')

async function up(peer: Program): Promise<AsyncDisposable> {
  await peer.waitForLine(ROOT_IS_UP, 30_000)
  return {
    [Symbol.asyncDispose]: async () => {
      peer.kill('SIGTERM')
      await peer.waitForExit()
    },
  }
}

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
  expect(await guest('publish orders tea')).toMatchObject({ code: 0, stderr: '' })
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
  expect(await guest('bench --for 20ms')).toMatchObject({ code: 0, stderr: '' })
  expect(await guest('tree')).toMatchObject(says(/office[^]*shop/))
  expect(await guest('cancel shop')).toMatchObject({ code: 0 })
  expect(await guest('history')).toMatchObject(says(/guest .* used greenroom#cancelActor on shop/))
  expect(await guest('leave')).toMatchObject({ code: 0 })
  expect(readdirSync(join(home, 'greenroom'))).toEqual([])
})

// Security: Exchange its invitation for the secret
test("the first release never hands out the secret for a guest's invitation", { timeout: 600_000 }, async () => {
  const command = join(await releasedBuild(), 'cli/index.ts')
  const released = (...args: string[]): Promise<Program> => startProgram(command, { args, fromModules: true })
  await using _gateway = await joinMesh({ ...MARKET, gateway: '127.0.0.1:0' })
  await using _old = await up(await released(...UP))
  await waitForActor('peer')
  const text = await invite('market', { can: 'see' })
  await using observer = await observeMesh({ join: text })
  const old = (await observer.members()).find(({ name }) => name === 'peer')!
  expect(await observer.portal(old).ping()).toBeGreaterThan(0)
  const addresses = old.addresses.filter((address) => address.includes('/tcp/'))
  const ofMember = await invite('market', { addresses })
  const doorKey = joinKeyOf((await secretHere('market'))!)

  using _machine = makeRuntimeDir()
  const redirected = { ...readGuestInvitation(text), addresses }
  const asMember = { ...redirected, uses: undefined, mac: redirected.token }
  const attempts = [
    [encodeGuestInvitation(redirected), 'MESH_UNREACHABLE'],
    [encodeInvitation({ ...asMember, doorKey: redirected.key }), 'MESH_UNREACHABLE'],
    // An expired member's invitation would supply this key.
    [encodeInvitation({ ...asMember, doorKey }), 'INVITATION_REFUSED'],
  ] as const
  for (const [invitation, code] of attempts) await expect(acceptInvitation(invitation)).rejects.toMatchObject({ code })
  await acceptInvitation(text)
  const joining = await released('join', text)
  await joining.waitForLine('version 2', 30_000)
  expect((await joining.waitForExit()).code).not.toBe(0)
  expect(await secretHere('market')).toBeUndefined()
  // The same host does admit a member.
  await acceptInvitation(ofMember)
  expect(await secretHere('market')).toBeDefined()
})

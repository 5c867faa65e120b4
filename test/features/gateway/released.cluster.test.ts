import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { encodeInvitation, joinKeyOf } from '../../../discovery/admission/invitation-format.ts'
import { secretHere } from '../../../discovery/admission/stored-mesh.ts'
import { invite, joinMesh, observeMesh, waitForActor } from '../../../index.ts'
import { acceptInvitation } from '../../../admin.ts'
import { encodeGuestInvitation, readGuestInvitation } from '../../../rpc/guest/guest-invitation.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { releasedBuild } from '../../support/released.ts'
import { makeRuntimeDir, useRuntimeDir } from '../../support/runtime-dir.ts'
import { UP, up } from './resident.ts'

vi.setConfig({ testTimeout: deadline(600_000) })

useRuntimeDir()
expectNothingLeft()

const MARKET = { mesh: 'market' }

// Security: Exchange its invitation for the secret
test("the first release never hands out the secret for a guest's invitation", async () => {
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

import { expect, test } from 'vitest'
import { encodeInvitation, joinKeyOf } from '../../../discovery/admission/invitation-format.ts'
import { secretHere } from '../../../discovery/admission/stored-mesh.ts'
import { invite, joinMesh, observeMesh, waitForActor } from '../../../index.ts'
import { acceptInvitation } from '../../../admin.ts'
import { encodeGuestInvitation, readGuestInvitation } from '../../../rpc/guest/guest-invitation.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { makeRuntimeDir, useRuntimeDir } from '../../support/runtime-dir.ts'
import { UP, up } from './resident.ts'

useRuntimeDir()
expectNothingLeft()

const MARKET = { mesh: 'market' }

// Security: Exchange its invitation for the secret
test("a member never hands out the secret for a guest's invitation", async () => {
  await using _gateway = await joinMesh({ ...MARKET, gateway: '127.0.0.1:0' })
  await using _peer = await up(await startProgram(new URL('../../../cli/index.ts', import.meta.url), { args: UP }))
  await waitForActor('peer')
  const text = await invite('market', { can: 'see' })
  await using observer = await observeMesh({ join: text })
  const peer = (await observer.members()).find(({ name }) => name === 'peer')!
  expect(await observer.portal(peer).ping()).toBeGreaterThan(0)
  const addresses = peer.addresses.filter((address) => address.includes('/tcp/'))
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
  expect(await secretHere('market')).toBeUndefined()
  // The same host does admit a member.
  await acceptInvitation(ofMember)
  expect(await secretHere('market')).toBeDefined()
})

import { expect, test } from 'vitest'
import { findActors, invite, joinMesh, observeMesh, topic, waitForActor } from '../../../index.ts'
import { listGrants, revokeGrant } from '../../../admin.ts'
import { readGuestInvitation } from '../../../rpc/guest/guest-invitation.ts'
import { greenroom, greenroomWith } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { price, shop as shopModule } from './fixtures/shop.ts'
import { joinAsGuest, startOffice } from './support.ts'

useRuntimeDir()
expectNothingLeft()

const LONG = { timeout: deadline(180_000) }
const MARKET = { mesh: 'market' }

test('a gateway whose tree requires grants serves its guests, and its machine can revoke them', LONG, async () => {
  await using _gateway = await joinMesh({
    ...MARKET,
    gateway: '127.0.0.1:0',
    modules: [shopModule],
    grants: 'required',
  })
  await using orders = await topic('orders').subscribe()
  const invitation = await invite('market', { can: 'call shop#price, publish orders' })
  await using guest = await observeMesh({ join: invitation })
  const shop = guest.portal((await guest.members())[0]!)
  expect(await shop.run(price, 1)).toBe(3)
  await expect(shop.call('shop#price', shop)).rejects.toThrow(/only a member can lend/)
  expect(
    await greenroomWith({ GREENROOM_JOIN: invitation }, 'publish', '--mesh', 'market', 'orders', 'tea'),
  ).toMatchObject({ code: 0, stderr: QUIET })
  expect((await orders.next()).value).toBe('tea')
  const revoked = await greenroom('revoke', '--mesh', 'market', guest.self.id, '--reason', 'unpaid', '--json')
  expect(revoked).toMatchObject({ code: 0, stderr: QUIET })
  expect(JSON.parse(revoked.stdout)).toMatchObject({ unconfirmed: [] })
  await expect(shop.run(price, 1)).rejects.toThrow(/was revoked by .* \(unpaid\)/)
})

// Security: Go on after a revocation
test('invitations and revocations survive a rotation and a restart, and the guest reconnects', LONG, async () => {
  // No other test uses this loopback address, so the port is still free at the restart.
  const first = await startOffice(process.platform === 'linux' ? '127.0.29.1:0' : '127.0.0.1:0')
  await using _guest = await joinAsGuest('call shop#*, subscribe prices')
  const revoked = await invite('market', { can: 'see' })
  const { id, addresses } = readGuestInvitation(revoked)
  await revokeGrant(id, MARKET)
  expect(await listGrants(MARKET)).toMatchObject([
    { kind: 'guest', revoked: false },
    { id, revoked: true },
  ])
  expect(await greenroom('rotate', '--mesh', 'market', '--overlap', '1s')).toMatchObject({ code: 0 })
  const before = await waitForActor('shop')
  await using subscription = await topic('prices').subscribe()
  await first[Symbol.asyncDispose]()
  await expect(subscription.next()).rejects.toMatchObject({ code: 'ACTOR_DIED' })
  await expect(before.run(price, 1)).rejects.toMatchObject({ code: 'ACTOR_DIED' })
  const { code, stderr } = await greenroomWith({ GREENROOM_JOIN: revoked }, 'actors', '--mesh', 'market')
  expect([code, stderr]).toEqual([3, expect.stringContaining("the gateway of mesh 'market' does not answer")])
  expect(stderr).not.toContain('greenroom up')

  await using _second = await startOffice(addresses[0]!.replace(/\/p2p\/.*/, ''))
  expect(await (await waitForActor('shop')).run(price, 2)).toBe(6)
  expect(findActors('shop')).toHaveLength(1)
  await expect(observeMesh({ join: revoked })).rejects.toThrow(/was revoked/)
})

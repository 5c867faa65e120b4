import { inspect } from 'node:util'
import { expect, test, vi } from 'vitest'
import { findActors, invite, joinMesh, observeMesh, openNursery, service, topic, waitForActor } from '../../../index.ts'
import { issueGrant, machineId, revokeGrant } from '../../../admin.ts'
import { readHistory } from '../../../observe.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { encodeGuestInvitation, readGuestInvitation } from '../../../rpc/guest/guest-invitation.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { count, doubler, hang, price, shop as shopModule, whoAmI } from './fixtures/shop.ts'
import { openOffice, untilRunning } from './open-office.ts'

useRuntimeDir()
expectNothingLeft()

const MARKET = { mesh: 'market' }

// Security: Go on after a revocation
test('a revocation cancels running calls, and is in the history', async () => {
  await using office = await openOffice()
  await using guest = await office.joinAsGuest('call shop#*, subscribe prices')
  const shop = await waitForActor('shop')
  await failureOf(shop.call('vault#open'))
  await using subscription = await topic('prices').subscribe()
  const context = await shop.openContext(doubler, '')
  const ends = [shop.run(hang), shop.run(count).finished(), context.result(), subscription.next()].map((one) =>
    failureOf(one, 30_000),
  )
  await untilRunning(3)
  await office.root.act(() => revokeGrant(readGuestInvitation(guest.invitation).id, { ...MARKET, reason: 'unpaid' }))
  for (const error of await Promise.all(ends))
    expect(error).toMatchObject({ code: 'NOT_GRANTED', message: expect.stringMatching(/was revoked by .*unpaid/) })
  await expect(shop.run(price, 1)).rejects.toThrow(/was revoked/)
  await untilRunning(0)
  await expect(observeMesh({ join: guest.invitation })).rejects.toMatchObject({ code: 'INVITATION_REFUSED' })
  const types = ['granted', 'guest', 'refused', 'revoked']
  const entries = await office.root.act(() => Array.fromAsync(readHistory({ types })))
  expect(entries.filter((entry) => !('missing' in entry && entry.missing === 'off'))).toMatchObject(
    types.map((type) => ({ type })),
  )
})

// Security: Forge or extend an invitation
test('expiry cancels running calls, and a changed expiry is ignored', async () => {
  await using _gateway = await joinMesh({ ...MARKET, name: 'shop', gateway: '127.0.0.1:0', modules: [shopModule] })
  const invitation = await invite('market', { can: 'call shop#hang', expiresInMs: 3_600_000 })
  await using guest = await observeMesh({ join: invitation })
  const ended = failureOf(guest.portal((await guest.members())[0]!).run(hang), 30_000)
  await untilRunning(1)
  const now = Date.now
  using _later = vi.spyOn(Date, 'now').mockImplementation(() => now() + 3_600_000)
  expect(await ended).toMatchObject({ code: 'NOT_GRANTED', message: expect.stringContaining('expired at') })
  await untilRunning(0)
  const extended = encodeGuestInvitation({ ...readGuestInvitation(invitation), expires: 2 * now() })
  await expect(observeMesh({ join: extended })).rejects.toThrow(/refused the invitation: it expired at/)
})

test("a guest's service calls lose nothing while a member drains", async () => {
  await using office = await openOffice()
  await using _guest = await office.joinAsGuest('call shop#whoAmI')
  await using member = await office.root.act(() => observeMesh(MARKET))
  await office.openShop('branch')
  const answered = new Set<string>()
  const stop = new AbortController()
  const load = Promise.all(
    Array.from({ length: 8 }, async () => {
      while (!stop.signal.aborted) answered.add(await service('shops').run(whoAmI))
    }),
  )
  try {
    await eventually('answers of both members', () => answered.size === 2, 30_000)
    const branch = (await member.members()).find(({ name }) => name === 'branch')!
    expect(await member.drain(branch)).toEqual({ complete: true })
    await eventually('the end of the branch', () => findActors('branch').length === 0)
  } finally {
    stop.abort()
    await load
  }
})

test("a gateway's drain waits for forwarded calls, and then refuses new ones", async () => {
  await using office = await openOffice(false)
  const gateway = await office.mesh.startActor('gateway', { gateway: true })
  await gateway.act(() => waitForActor('shop'))
  const join = await gateway.act(() => invite('market', { can: 'call shop#*, subscribe prices' }))
  await using guest = await observeMesh({ join })
  const shop = guest.portal((await guest.members())[0]!)
  // A subscription never ends, so it must not hold the drain up.
  await using subscription = shop.stream('greenroom#subscribe', 'prices')
  await subscription.next()
  const stop = new AbortController()
  const early = failureOf(shop.with({ signal: stop.signal }).invoke('shop#hang'), 60_000)
  await untilRunning(1)
  let isDrained = false
  const drained = gateway
    .act(() => currentRuntime().drain.run(120_000))
    .finally(() => {
      isDrained = true
    })
  await using late = await shop.openContext(doubler, '')
  expect(await shop.run(price, 1)).toBe(3)
  stop.abort('enough')
  expect(await early).toBe('enough')
  const refusal = await eventually('a refusal', () =>
    shop.run(price, 1).then(
      () => undefined,
      (error: unknown) => error,
    ),
  )
  expect(refusal).toMatchObject({ code: 'ACTOR_DIED', mayHaveRun: false })
  expect(isDrained).toBe(false)
  late.stream().end()
  expect([await late.result(), await drained]).toEqual(['done', true])
})

test('a gateway that lacks a grant says so, without naming hidden actors', async () => {
  await using office = await openOffice()
  const hidden = await office.mesh.startActor('hidden', { grants: 'required', machine: 'office' })
  await using guest = await observeMesh({ join: await office.invite({ can: 'call shop#*' }) })
  await hidden.act(() =>
    openNursery(async (nursery) => {
      const { id } = await nursery.startActor('till', { modules: [shopModule] })
      const member = await eventually('it is seen', async () => (await guest.members()).find((one) => one.id === id))
      const till = guest.portal(member!)
      const refusal = String(await failureOf(till.run(price, 1)))
      expect(refusal).toContain("the gateway lacks the right 'call shop#price'")
      expect(refusal).not.toMatch(/hidden|12D3/)
      const grant = await issueGrant({ to: await machineId(), can: 'call shop#*' })
      expect(await eventually('the grant is shown', () => till.run(price, 1).catch(() => undefined))).toBe(3)
      const running = failureOf(till.run(hang))
      await eventually('the call runs', async () => (await (await waitForActor('till')).stats()).served.inFlight > 0)
      await revokeGrant(grant.id, { reason: 'a private reason' })
      expect(String(await running)).toContain("the gateway lacks the right 'call shop#hang'")
      expect(inspect(await running)).not.toMatch(/hidden|12D3|private reason/)
      nursery.cancel()
    }),
  )
})

test('an invitation is revoked by its text', async () => {
  await using _root = await joinMesh({ ...MARKET, gateway: '127.0.0.1:0' })
  const invitation = await invite('market', { can: 'call shop#price' })
  expect((await revokeGrant(`"${invitation}"\n`)).revoked).toMatchObject([{ id: readGuestInvitation(invitation).id }])
  await expect(observeMesh({ join: invitation })).rejects.toMatchObject({ code: 'INVITATION_REFUSED' })
})

test("a gateway's address errors name its own options", async () => {
  await expect(joinMesh({ ...MARKET, gateway: '4002' })).rejects.toThrow("gateway cannot use the address '4002'")
  await expect(joinMesh({ ...MARKET, gateway: 'wss://shop.example' })).rejects.toThrow('to gateway.announce')
})

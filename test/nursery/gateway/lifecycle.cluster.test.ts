import { mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { expect, test, vi } from 'vitest'
import { encodeInvitation, joinKeyOf } from '../../../discovery/admission/invitation-format.ts'
import { secretHere } from '../../../discovery/admission/stored-mesh.ts'
import {
  acceptInvitation,
  findActors,
  invite,
  issueGrant,
  joinMesh,
  listGrants,
  machineId,
  observeMesh,
  openNursery,
  readHistory,
  revokeGrant,
  service,
  topic,
  waitForActor,
} from '../../../index.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { encodeGuestInvitation, readGuestInvitation } from '../../../rpc/guest/guest-invitation.ts'
import { greenroom, greenroomWith, type Ran, startGreenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { releasedBuild } from '../../support/released.ts'
import { makeRuntimeDir, useRuntimeDir } from '../../support/runtime-dir.ts'
import { count, doubler, hang, price, shop as shopModule, whoAmI } from './fixtures/shop.ts'
import { joinAsGuest, startOffice, untilRunning } from './support.ts'

const directory = useRuntimeDir()
expectNothingLeft()

const LONG = { timeout: 180_000 }
const MARKET = { mesh: 'market' }
const UP = 'up --mesh market --name peer --listen /ip4/127.0.0.1/tcp/0 --profile loopback'.split(' ')

async function up(peer: Program): Promise<AsyncDisposable> {
  await peer.waitForLine('is up', 30_000)
  return {
    [Symbol.asyncDispose]: async () => {
      peer.kill('SIGTERM')
      await peer.waitForExit()
    },
  }
}

test('a revocation cancels running calls, and is in the history', LONG, async () => {
  await using _office = await startOffice('127.0.0.1:0')
  await using guest = await joinAsGuest('call shop#*, subscribe prices')
  const shop = await waitForActor('shop')
  await failureOf(shop.call('vault#open'))
  await using subscription = await topic('prices').subscribe()
  const context = await shop.openContext(doubler, '')
  const ends = [shop.run(hang), shop.run(count).finished(), context.result(), subscription.next()].map((one) =>
    failureOf(one, 30_000),
  )
  await untilRunning(3)
  await revokeGrant(readGuestInvitation(guest.invitation).id, { ...MARKET, why: 'unpaid' })
  for (const error of await Promise.all(ends))
    expect(error).toMatchObject({ code: 'NOT_GRANTED', message: expect.stringMatching(/was revoked by .*unpaid/) })
  await expect(shop.run(price, 1)).rejects.toThrow(/was revoked/)
  await untilRunning(0)
  await expect(observeMesh({ join: guest.invitation })).rejects.toMatchObject({ code: 'INVITATION_REFUSED' })
  const types = ['granted', 'guest', 'refused', 'revoked']
  expect(await Array.fromAsync(readHistory({ ...MARKET, types }))).toMatchObject(types.map((type) => ({ type })))
})

test('expiry cancels running calls', LONG, async () => {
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
  ).toMatchObject({ code: 0, stderr: '' })
  expect((await orders.next()).value).toBe('tea')
  expect(await greenroom('revoke', '--mesh', 'market', guest.self.id)).toMatchObject({ code: 0, stderr: '' })
  await expect(shop.run(price, 1)).rejects.toThrow(/was revoked/)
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

test("a guest's service calls lose nothing while a member drains", LONG, async () => {
  await using office = await startOffice('127.0.0.1:0')
  await using _guest = await joinAsGuest('call shop#whoAmI')
  await using member = await observeMesh(MARKET)
  office.type('branch')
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

test("a gateway's drain waits for forwarded calls, and then refuses new ones", LONG, async () => {
  await using _office = await startOffice()
  await using _gateway = await joinMesh({ ...MARKET, gateway: '127.0.0.1:0' })
  await waitForActor('shop')
  await using guest = await observeMesh({ join: await invite('market', { can: 'call shop#*, subscribe prices' }) })
  const shop = guest.portal((await guest.members())[0]!)
  // A subscription never ends, so it must not hold the drain up.
  await using subscription = shop.stream('greenroom#subscribe', 'prices')
  await subscription.next()
  const stop = new AbortController()
  const early = failureOf(shop.with({ signal: stop.signal }).invoke('shop#hang'), 60_000)
  await untilRunning(1)
  let isDrained = false
  const drained = currentRuntime()
    .drain.run(120_000)
    .finally(() => (isDrained = true))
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

test('a gateway that lacks a grant says so, without naming hidden actors', LONG, async () => {
  await using _office = await startOffice('127.0.0.1:0')
  await using _root = await joinMesh({ ...MARKET, name: 'hidden', grants: 'required' })
  await using guest = await observeMesh({ join: await invite('market', { can: 'call shop#*' }) })
  await openNursery(async (nursery) => {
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
    await revokeGrant(grant.id, { why: 'a private reason' })
    expect(String(await running)).toContain("the gateway lacks the right 'call shop#hang'")
    expect(inspect(await running)).not.toMatch(/hidden|12D3|private reason/)
    nursery.cancel()
  })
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

import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { meshPaths } from '../../../discovery/rendezvous/mesh-paths.ts'
import {
  acceptInvitation,
  broadcast,
  claim,
  DeadlineExceeded,
  findActor,
  findActors,
  invite,
  type InviteOptions,
  joinMesh,
  listGrants,
  observeMesh,
  openNursery,
  openPool,
  service,
  topic,
  waitForActor,
} from '../../../index.ts'
import { BUILTIN_NEEDS } from '../../../rpc/access/needs.ts'
import { encodeGuestInvitation, readGuestInvitation } from '../../../rpc/guest/guest-invitation.ts'
import { failureOf } from '../../support/failure-of.ts'
import type { Program } from '../../support/program.ts'
import { makeRuntimeDir, type RuntimeDir } from '../../support/runtime-dir.ts'
import { askShop, count, doubler, echo, hang, price, shop as shopModule, sum } from './fixtures/shop.ts'
import { open } from './fixtures/vault.ts'
import { joinAsGuest, startOffice, untilRunning } from './support.ts'

let directory: RuntimeDir
let office: Program

beforeAll(async () => {
  directory = makeRuntimeDir()
  office = await startOffice('127.0.0.1:0', 'ws://127.0.0.1:0')
}, 120_000)

afterAll(async () => {
  await office[Symbol.asyncDispose]()
  directory[Symbol.dispose]()
})

async function* numbers(error?: Error): AsyncGenerator<number> {
  yield* [1, 2, 3]
  if (error !== undefined) throw error
}

test('a guest uses portals, services and broadcasts, also from its children', async () => {
  await using _guest = await joinAsGuest('call shop#*')
  const shop = await waitForActor('shop')
  expect(await shop.run(price, 14)).toBe(42)
  expect(await shop.run(echo<string>, 'x'.repeat(1_000_000))).toHaveLength(1_000_000)
  expect(await shop.run(sum, numbers())).toBe(6)
  const broken = new Error('the source broke')
  expect(await failureOf(shop.run(sum, numbers(broken)))).toBe(broken)
  expect(await failureOf(shop.run(price, -1))).toMatchObject({
    origin: { name: 'shop' },
    cause: expect.any(RangeError),
    remoteStack: '',
  })
  expect(await shop.invoke('shop#price', [2])).toEqual({ kind: 'value', value: 6 })
  expect(await service('shops').run(price, 1)).toBe(3)
  expect(await broadcast({ group: 'shops' }, price, 2)).toMatchObject([{ status: 'fulfilled', value: 6 }])
  expect(await openNursery(async (nursery) => await (await nursery.runInActor('child', askShop, 3)).result())).toBe(9)
})

test('a context carries messages, its result and its error', async () => {
  await using _guest = await joinAsGuest('call shop#doubler')
  const shop = await waitForActor('shop')
  await using context = await shop.openContext(doubler, 'hello')
  await context.stream().send(4)
  context.stream().end()
  expect([context.started, await Array.fromAsync(context.stream()), await context.result()]).toEqual([
    'hello',
    [8],
    'done',
  ])
  await using failing = await shop.openContext(doubler, '')
  await failing.stream().send(-1)
  expect(await failureOf(Array.fromAsync(failing.stream()))).toMatchObject({ cause: expect.any(RangeError) })
})

test('a cancel, a deadline, leaving a stream and leaving the mesh stop the remote task', async () => {
  await using guest = await joinAsGuest('call shop#*')
  const shop = await waitForActor('shop')
  const stop = new AbortController()
  const aborted = failureOf(shop.with({ signal: stop.signal }).run(hang))
  await untilRunning(1)
  stop.abort('enough')
  expect(await aborted).toBe('enough')
  await expect(shop.with({ timeout: 20 }).run(hang)).rejects.toThrow(DeadlineExceeded)
  for await (const number of shop.run(count)) if (number === 5_000) break
  await untilRunning(0)
  await shop.openContext(doubler, '')
  await guest.leave()
  await untilRunning(0)
})

// Security: Learn what else exists
test('a guest sees only what it may call', async () => {
  await using member = await observeMesh({ mesh: 'market' })
  const [root] = await member.members()
  await using _guest = await joinAsGuest('call shop#price, call shop#missing')
  await using observer = await observeMesh()
  const shop = await waitForActor('shop')
  expect(findActors().map(({ name }) => name)).toEqual(['shop', 'visitor'])
  expect(await findActor('office')).toBeUndefined()
  expect(await shop.describe()).toEqual([{ id: 'shop#price', kind: 'value' }])
  const snapshot = await observer.snapshot()
  expect(snapshot.members).toMatchObject([{ name: 'shop', modules: ['shop'], addresses: [] }])
  expect(JSON.stringify(snapshot)).not.toMatch(new RegExp(`office|vault|${root!.id}`))
  await expect(shop.call('shop#missing')).rejects.toThrow(/shop does not expose shop#missing \(via gateway\)$/)
  await expect(observer.portal(root!).ping()).rejects.toMatchObject({ code: 'ACTOR_DIED', mayHaveRun: false })
  for (const id of ['vault#open', 'no#such'])
    await expect(shop.call(id)).rejects.toMatchObject({
      right: `call ${id}`,
      message: `the right 'call ${id}' is missing: ask for a new invitation from: greenroom invite --can 'call ${id}'`,
    })
})

// Security: Use a built-in, service, broadcast or topic without the right
test('no other kind of request gets round the rights', async () => {
  await using _guest = await joinAsGuest('call shop#price')
  const shop = await waitForActor('shop')
  const builtins = Object.keys(BUILTIN_NEEDS).filter((name) => !['ping', 'look', 'useService'].includes(name))
  const attempts: [string, () => Promise<unknown>][] = [
    ['stream', () => shop.run(count).next()],
    ['context', () => shop.openContext(doubler, '')],
    ['service', () => service('shops').run(open)],
    ['stats', () => shop.stats()],
    ['cancel', () => shop.cancelActor()],
    ['publish', () => topic('orders').publish(1)],
    ['subscribe', () => topic('orders').subscribe()],
  ]
  for (const name of builtins) attempts.push([name, () => shop.call(`greenroom#${name}`, 'vault#open')])
  for (const [name, attempt] of attempts)
    expect([name, await attempt().catch((error: unknown) => error)]).toMatchObject([name, { code: 'NOT_GRANTED' }])
  expect(await broadcast('shop', open)).toMatchObject([{ reason: { code: 'NOT_GRANTED' } }])
  await expect(claim('till')).rejects.toMatchObject({ code: 'ONLY_A_GUEST' })
})

test('a guest is given only advice that it can follow', async () => {
  await using _guest = await joinAsGuest('call shop#price')
  const shop = await waitForActor('shop')
  await expect(shop.stats()).rejects.toThrow(/invite --can 'see'$/)
  await expect(shop.cancelActor()).rejects.toThrow(/invite --can 'end' --can see$/)
  await expect(shop.call('greenroom#debug')).rejects.toThrow(/a guest cannot have it/)
  const placed = { modules: [shopModule], on: 'office' }
  for (const attempt of [
    () => listGrants(),
    () => openNursery((nursery) => nursery.startActor('placed', placed)),
    () => openPool(placed, () => {}),
  ])
    await expect(attempt()).rejects.toMatchObject({ code: 'ONLY_A_GUEST' })
})

test('a guest publishes and subscribes, over WebSocket too', async () => {
  const both = readGuestInvitation(await invite('market', { can: 'publish prices, subscribe prices' }))
  const addresses = both.addresses.filter((address) => address.includes('/ws/'))
  await using _guest = await joinMesh({ join: encodeGuestInvitation({ ...both, addresses }) })
  await using subscription = await topic('prices').subscribe()
  for (let i = 0; i < 300; i++) await topic('prices').publish({ i })
  await topic('prices').flush()
  for (let i = 0; i < 300; i++) expect((await subscription.next()).value).toEqual({ i })
})

// Security: Evade limits with new peer ids
test('connections and calls are limited for each invitation', async () => {
  await using guest = await joinAsGuest('call shop#*', { maxConnections: 1, maxCalls: 1 })
  await expect(observeMesh({ join: guest.invitation })).rejects.toMatchObject({ code: 'GATEWAY_BUSY' })
  const shop = await waitForActor('shop')
  await using context = await shop.openContext(doubler, '')
  await expect(shop.run(price, 1)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED', limit: 'GUEST_CALLS' })
  await using other = await observeMesh({ join: await invite('market', { can: 'call shop#price' }) })
  expect(await other.portal((await other.members())[0]!).run(price, 1)).toBe(3)
  context.stream().end()
  await context.result()
  expect(await shop.run(price, 1)).toBe(3)
})

test.each([50_000, 700_000])('traffic above the byte limit is slowed, with values of %i bytes', async (size) => {
  await using _guest = await joinAsGuest('call shop#*', { maxBytesPerSecond: 1_000_000 })
  const shop = await waitForActor('shop')
  const start = performance.now()
  for (let sent = 0; sent < 700_000; sent += size) expect(await shop.run(echo, new Uint8Array(size))).toHaveLength(size)
  await shop.run(price, 1)
  // 1.4 MB have passed, of which the first second's worth is free. A slow machine only takes longer.
  expect(performance.now() - start).toBeGreaterThan(390)
})

// Security: Forge or extend an invitation
test('a wrong token, an unknown id and a damaged file admit nobody', async () => {
  const text = await invite('market', { can: 'see' })
  const real = readGuestInvitation(text)
  for (const change of [{ token: new Uint8Array(32) }, { id: '0'.repeat(32) }])
    await expect(joinMesh({ join: encodeGuestInvitation({ ...real, ...change }) })).rejects.toMatchObject({
      code: 'INVITATION_REFUSED',
    })
  const file = join(meshPaths('market').kept, 'gateway', `${real.id}.json`)
  expect(readFileSync(file, 'utf8')).not.toContain(Buffer.from(real.token).toString('hex'))
  const damagedRevocation = readFileSync(file, 'utf8').replace('{', '{"endad":"was revoked",')
  for (const content of [damagedRevocation, '{']) {
    writeFileSync(file, content)
    await expect(observeMesh({ join: text })).rejects.toMatchObject({ code: 'GATEWAY_BUSY' })
  }
  await office.waitForLine(`${real.id}.json is damaged`)
})

test('a guest machine stores only its invitation, and cannot act as a member', async () => {
  const invitation = await invite('market', { can: 'call shop#price' })
  await expect(acceptInvitation(invitation)).rejects.toMatchObject({ code: 'MESH_NAME_IN_USE' })
  using _machine = makeRuntimeDir()
  expect(await acceptInvitation(`Hello!\n"${invitation}"`)).toMatchObject({ guest: { can: ['call shop#price'] } })
  for (const attempt of [
    () => invite('market'),
    () => listGrants({ mesh: 'market' }),
    () => joinMesh({ mesh: 'market', allowSpawn: true }),
  ])
    await expect(attempt()).rejects.toMatchObject({ code: 'ONLY_A_GUEST' })
  await using _guest = await joinMesh({ mesh: 'market' })
  expect(await askShop(1)).toBe(3)
  expect(readdirSync(meshPaths('market').state)).toEqual(['market.guest'])
})

test.each<[object, RegExp]>([
  [{ can: 'spawn' }, /could read the mesh secret/],
  [{ can: 'all' }, /could read the mesh secret/],
  [{ can: 'end' }, /needs 'see'/],
  [{ can: [] }, /at least one right/],
  [{ can: undefined }, /must be rights/],
  [{ can: 'see', uses: 1 }, /maxConnections/],
  [{ maxCalls: 1 }, /for guests/],
])('invite refuses %j', async (options, message) => {
  await expect(invite('market', options as InviteOptions)).rejects.toThrow(message)
})

test('a gateway needs a named mesh, and a machine has only one', async () => {
  await expect(joinMesh({ gateway: '127.0.0.1:0' })).rejects.toThrow(/named mesh/)
  await expect(joinMesh({ mesh: 'market', gateway: '127.0.0.1:0' })).rejects.toMatchObject({ code: 'ALREADY_UP' })
  await expect(invite('elsewhere', { can: 'see' })).rejects.toMatchObject({ code: 'NO_GATEWAY' })
})

test('invitations carry the announced address', async () => {
  await using _root = await joinMesh({
    mesh: 'proxied',
    gateway: { listen: 'ws://127.0.0.1:0', announce: 'wss://shop.example' },
  })
  const { addresses } = readGuestInvitation(await invite('proxied', { can: 'see' }))
  expect(addresses).toEqual([expect.stringMatching(/^\/dns\/shop.example\/tcp\/443\/tls\/ws\/p2p\/\w+$/)])
})

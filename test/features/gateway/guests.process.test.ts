import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { meshPaths } from '../../../discovery/admission/mesh-paths.ts'
import {
  broadcast,
  claim,
  DeadlineExceeded,
  findActor,
  findActors,
  invite,
  joinMesh,
  observeMesh,
  openNursery,
  openPool,
  service,
  topic,
  waitForActor,
} from '../../../index.ts'
import { acceptInvitation, type InviteOptions, listGrants } from '../../../admin.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { BUILTINS } from '../../../startup/features.ts'
import { encodeGuestInvitation, readGuestInvitation } from '../../../rpc/guest/guest-invitation.ts'
import { failureOf } from '../../support/failure-of.ts'
import { makeRuntimeDir, type RuntimeDir } from '../../support/runtime-dir.ts'
import { askShop, count, doubler, echo, hang, price, shop as shopModule } from './fixtures/shop.ts'
import { open } from './fixtures/vault.ts'
import { type Office, openOffice, untilRunning } from './open-office.ts'

let directory: RuntimeDir
let office: Office

beforeAll(async () => {
  directory = makeRuntimeDir()
  office = await openOffice(['127.0.0.1:0', 'ws://127.0.0.1:0'])
})

afterAll(async () => {
  await office[Symbol.asyncDispose]()
  directory[Symbol.dispose]()
})

test('a context carries messages, its result and its error', async () => {
  await using _guest = await office.joinAsGuest('call shop#doubler')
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
  await using guest = await office.joinAsGuest('call shop#*')
  const shop = await waitForActor('shop')
  const stop = new AbortController()
  const aborted = failureOf(shop.with({ signal: stop.signal }).run(hang))
  await untilRunning(1)
  stop.abort('enough')
  expect(await aborted).toBe('enough')
  await expect(shop.with({ timeoutMs: 20 }).run(hang)).rejects.toThrow(DeadlineExceeded)
  for await (const number of shop.run(count)) if (number === 5_000) break
  await untilRunning(0)
  await shop.openContext(doubler, '')
  await guest.leave()
  await untilRunning(0)
})

// Security: Learn what else exists
test('a guest sees only what it may call', async () => {
  await using member = await office.root.act(() => observeMesh({ mesh: 'market' }))
  const root = (await member.members()).find(({ name }) => name === 'office')
  await using _guest = await office.joinAsGuest('call shop#price, call shop#missing')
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
test('streams, contexts, services, topics, broadcasts and built-ins all need a right', async () => {
  await using _guest = await office.joinAsGuest('call shop#price')
  const shop = await waitForActor('shop')
  const builtins = BUILTINS.map(({ name }) => name).filter((name) => !['look', 'useService'].includes(name))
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

test("a guest's errors suggest only rights that a guest can have", async () => {
  await using _guest = await office.joinAsGuest('call shop#price')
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
  const both = readGuestInvitation(await office.invite({ can: 'publish prices, subscribe prices' }))
  const addresses = both.addresses.filter((address) => address.includes('/ws/'))
  await using _guest = await joinMesh({ join: encodeGuestInvitation({ ...both, addresses }) })
  await using subscription = await topic('prices').subscribe()
  for (let i = 0; i < 300; i++) await topic('prices').publish({ i })
  await topic('prices').flush()
  for (let i = 0; i < 300; i++) expect((await subscription.next()).value).toEqual({ i })
})

// Security: Evade limits with new peer ids
test("a second peer id shares its invitation's limit on calls", async () => {
  await using guest = await office.joinAsGuest('call shop#*', { maxConnections: 2, maxCalls: 1 })
  await using twin = await observeMesh({ join: guest.invitation })
  expect(twin.self.id).not.toBe(guest.actor.id)
  const shop = twin.portal((await twin.members())[0]!)
  await using context = await (await waitForActor('shop')).openContext(doubler, '')
  await untilRunning(1)
  await expect(shop.run(price, 1)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED', limit: 'GUEST_CALLS' })
  context.stream().end()
  await context.result()
  expect(await shop.run(price, 1)).toBe(3)
})

// Security: Evade limits with new peer ids
test('connections and calls are limited for each invitation', async () => {
  await using guest = await office.joinAsGuest('call shop#*', { maxConnections: 1, maxCalls: 1 })
  await expect(observeMesh({ join: guest.invitation })).rejects.toMatchObject({ code: 'GATEWAY_BUSY' })
  const shop = await waitForActor('shop')
  await using context = await shop.openContext(doubler, '')
  await expect(shop.run(price, 1)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED', limit: 'GUEST_CALLS' })
  await using other = await observeMesh({ join: await office.invite({ can: 'call shop#price' }) })
  expect(await other.portal((await other.members())[0]!).run(price, 1)).toBe(3)
  context.stream().end()
  await context.result()
  expect(await shop.run(price, 1)).toBe(3)
})

test.each([50_000, 700_000])('traffic above the byte limit is slowed, with values of %i bytes', async (size) => {
  await using _guest = await office.joinAsGuest('call shop#*', { maxBytesPerSecond: 1_000_000 })
  const shop = await waitForActor('shop')
  const start = performance.now()
  for (let sent = 0; sent < 700_000; sent += size) expect(await shop.run(echo, new Uint8Array(size))).toHaveLength(size)
  await shop.run(price, 1)
  // 1.4 MB have passed, of which the first second's worth is free. A slow machine only takes longer.
  expect(performance.now() - start).toBeGreaterThan(390)
})

// Security: Forge or extend an invitation
test('a wrong token, an unknown id and a damaged file admit nobody', async () => {
  const text = await office.invite({ can: 'see' })
  const real = readGuestInvitation(text)
  for (const change of [{ token: new Uint8Array(32) }, { id: '0'.repeat(32) }])
    await expect(joinMesh({ join: encodeGuestInvitation({ ...real, ...change }) })).rejects.toMatchObject({
      code: 'INVITATION_REFUSED',
    })
  const file = join((await office.root.act(() => meshPaths('market'))).kept, 'gateway', `${real.id}.json`)
  expect(readFileSync(file, 'utf8')).not.toContain(Buffer.from(real.token).toString('hex'))
  const lines: string[] = []
  onTestFinished(redirectLogs((line) => lines.push(line)))
  const damagedRevocation = readFileSync(file, 'utf8').replace('{', '{"endad":"was revoked",')
  for (const content of [damagedRevocation, '{']) {
    writeFileSync(file, content)
    await expect(observeMesh({ join: text })).rejects.toMatchObject({ code: 'GATEWAY_BUSY' })
  }
  expect(lines).toContainEqual(expect.stringContaining(`${real.id}.json is damaged`))
})

test('a guest machine stores only its invitation, and cannot act as a member', async () => {
  const invitation = await office.invite({ can: 'call shop#price' })
  await expect(office.root.act(() => acceptInvitation(invitation))).rejects.toMatchObject({ code: 'MESH_NAME_IN_USE' })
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
  [{ can: 'code' }, /could read the mesh secret/],
  [{ can: 'see, deploy' }, /could read the mesh secret/],
  [{ can: 'all' }, /could read the mesh secret/],
  [{ can: 'end' }, /needs 'see'/],
  [{ can: [] }, /at least one right/],
  [{ can: undefined }, /must be rights/],
  [{ can: 'see', uses: 1 }, /maxConnections/],
  [{ maxCalls: 1 }, /for guests/],
])('invite refuses %j', async (options, message) => {
  await expect(office.invite(options as InviteOptions)).rejects.toThrow(message)
})

test('a gateway needs a named mesh, and a machine has only one', async () => {
  await expect(joinMesh({ gateway: '127.0.0.1:0' })).rejects.toThrow(/named mesh/)
  await expect(office.mesh.startActor('second', { machine: 'office', gateway: true })).rejects.toMatchObject({
    code: 'ALREADY_UP',
  })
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

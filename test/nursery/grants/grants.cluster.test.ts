import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import {
  broadcast,
  currentActor,
  type GrantOptions,
  type IssuedGrant,
  issueGrant,
  type JoinedMesh,
  joinMesh,
  Lagged,
  listGrants,
  machineId,
  openNursery,
  type Portal,
  service,
  topic,
  waitForActor,
} from '../../../index.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { MAX_TOPIC_REFUSALS } from '../../../patterns/topic/refusals.ts'
import { BUILTIN_NEEDS } from '../../../rpc/access/needs.ts'
import { eventually } from '../../support/eventually.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { makeRuntimeDir } from '../../support/runtime-dir.ts'
import { announce, announceMany, price, priceAt, priceThrough, refund, shop, watch } from './fixtures/shop.ts'
import { machineIn, type Member, refusalOf, startMember } from './support/members.ts'

const directory = makeRuntimeDir()
let owner: Member
let stranger: Member
let joined: JoinedMesh
let root: Portal
let till: Portal
let expectNothingLeft: () => Promise<void>
const issued: string[] = []

beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  owner = await startMember(machineIn(directory.path, 'a'), { name: 'shop', grants: 'required' })
  const starting = startMember(machineIn(directory.path, 'c'), { name: 'stranger', join: [owner.address] })
  await Promise.all([owner.ask('start', 'till'), owner.ask('start', 'till')])
  stranger = await starting
  for (const [name, value] of Object.entries(machineIn(directory.path, 'b'))) vi.stubEnv(name, value)
  joined = await joinMesh({ name: 'customer', join: [owner.address], profile: 'lan' })
  root = await waitForActor('shop')
  till = await waitForActor('till')
  await waitForActor('stranger')
}, 120_000)

afterEach(async () => {
  for (const id of issued.splice(0)) await owner.ask('revokeGrant', id)
})

afterAll(async () => {
  await joined.leave()
  await Promise.all([owner, stranger].map((member) => member[Symbol.asyncDispose]()))
  await expectNothingLeft()
  vi.unstubAllEnvs()
  directory[Symbol.dispose]()
})

async function grant(can: string, options: Partial<GrantOptions> = {}): Promise<IssuedGrant> {
  const made = await owner.ask('issueGrant', { to: currentActor().id, can, ...options })
  issued.push(made.id)
  expect(made.delivered).toBe(true)
  return made
}

// Security: Call, inspect or stop an actor
test('without a grant, every kind of request is refused, and the own tree is served', async () => {
  for (const portal of [root, till]) {
    const { message } = await refusalOf(portal.run(price))
    expect(message).toContain(`greenroom grant ${currentActor().id} 'call shop#price' --at 'shop' --mesh market`)
    await refusalOf(portal.run(refund, { order: 1 }))
    await refusalOf(portal.run(refund, new Uint8Array(200_000)))
    await refusalOf(portal.run(refund, ReadableStream.from([1])))
    await refusalOf(portal.run(refund, root))
    await refusalOf(portal.run(watch).next())
    await refusalOf(portal.openContext(refund))
    await refusalOf(portal.invoke('shop#price'))
    await refusalOf(portal.call('greenroom#call', 'shop#price', 'me'))
    expect((await refusalOf(portal.stats())).right).toBe('see')
    expect((await refusalOf(portal.cancelActor())).right).toBe('end')
    expect(await portal.describe()).toEqual([])
  }
  for (const [name, need] of Object.entries(BUILTIN_NEEDS))
    if (typeof need === 'string' && !/^(?:nothing|membership)/.test(need))
      await refusalOf(root.call(`greenroom#${name}`))
  expect(await owner.ask('priceAt', 'till')).toBe('9 at till')
})

// Security: Probe for functions
test('a refusal does not reveal what exists', async () => {
  await grant('call shop#price, call other#*')
  const [real, unreal] = [await refusalOf(till.run(refund)), await refusalOf(till.call('shop#nothing'))]
  expect(unreal.message.replaceAll('nothing', 'refund')).toBe(real.message)
  expect(await till.describe()).toEqual([{ id: 'shop#price', kind: 'value' }])
  await expect(till.call('other#thing')).rejects.toThrow(/does not expose other#thing$/)
})

test("a grant serves its holder's children, also those that already run, and nobody else", async () => {
  await openNursery(async (nursery) => {
    const child = await nursery.startActor('clerk', { modules: [shop], startMethod: 'thread' })
    await refusalOf(child.run(priceAt, 'till'))
    await grant('call shop#price', { to: await machineId() })
    expect(await child.run(priceAt, 'till')).toBe('9 at till')
    expect(await root.invoke('shop#price')).toEqual({ kind: 'value', value: '9 at shop' })
    await expect(stranger.ask('priceAt', 'till')).rejects.toThrow('NotGranted')
    nursery.cancel()
  })
})

test('a grant for another root, or from another machine, is not honoured', async () => {
  await grant('all', { at: 'warehouse' })
  await issueGrant({ to: currentActor().id, can: 'all', at: 'shop' })
  await refusalOf(root.run(price))
})

// Security: Go through a broadcast or service
test('broadcasts and services need the same right as a call', async () => {
  const refused = { status: 'rejected', reason: { cause: { right: 'call shop#refund' } } }
  expect((await refusalOf(service('till').run(price))).right).toBe('call shop#price')
  await grant('call shop#price')
  expect(await broadcast('till', price)).toMatchObject([{ value: '9 at till' }, { value: '9 at till' }])
  expect(await broadcast('till', refund)).toMatchObject([refused, refused])
  expect(await service('till').run(price)).toBe('9 at till')
  await refusalOf(service('till').run(refund))
})

test('a revocation cancels running calls, unless another grant covers them', async () => {
  const [first, second] = [await grant('call shop#watch'), await grant('call shop#*')]
  const items = till.run(watch)
  await items.next()
  await owner.ask('revokeGrant', second.id, { why: 'contract ended' })
  await grant('see')
  expect((await till.stats()).served.inFlight).toBe(1)
  await owner.ask('revokeGrant', first.id, { why: 'contract ended' })
  expect((await refusalOf(Array.fromAsync(items))).message).toContain('was revoked: contract ended')
  expect(await listGrants()).toContainEqual(expect.objectContaining({ id: first.id, revoked: true }))
})

test('a holder passes on a narrower grant, which ends with its source', async () => {
  const { id: from, expires } = await grant('call shop#p*', { expiresInMs: 3_600_000 })
  await expect(issueGrant({ to: stranger.id, can: 'call shop#*', from })).rejects.toThrow('cannot be passed on')
  const passed = await issueGrant({ to: stranger.id, can: 'call shop#price', from })
  expect(passed).toMatchObject({ expires, at: 'shop', delivered: true })
  expect(await stranger.ask('priceAt', 'till')).toBe('9 at till')
  await expect(stranger.ask('revokeGrant', passed.text)).rejects.toThrow('nothing that can be revoked')
  await owner.ask('revokeGrant', from)
  await expect(stranger.ask('priceAt', 'till')).rejects.toThrow(`grant ${from} was revoked`)
})

test("a lent portal carries its lender's right to a peer without a grant", async () => {
  const borrower = await waitForActor('stranger')
  await refusalOf(borrower.run(priceThrough, till))
  await grant('call shop#price, call shop#priceThrough')
  expect(await borrower.run(priceThrough, till.only(price))).toBe('9 at till')
  expect(await service('till').run(priceThrough, borrower)).toBe('9 at stranger')
})

test('topics carry messages into and out of the tree only under a grant', async () => {
  await owner.ask('listen', 'orders')
  await using prices = await topic('prices').subscribe()
  const exchange = async (message: string): Promise<void> => {
    await root.ping()
    await announce('orders', message)
    await owner.ask('announce', 'prices', message)
  }
  await exchange('before')
  const { id } = await grant('publish orders, subscribe prices')
  await exchange('granted')
  expect((await prices.next()).value).toBe('granted')
  await eventually('the order has arrived', async () => (await owner.ask('heard')).length > 0)
  await owner.ask('revokeGrant', id)
  await exchange('revoked')
  await grant('subscribe prices')
  await exchange('again')
  const next = await prices.next().catch(async (error: unknown) => {
    // The withheld message counts as lost.
    if (!(error instanceof Lagged)) throw error
    return await prices.next()
  })
  expect(next.value).toBe('again')
  expect(await owner.ask('heard')).toEqual(['granted'])
})

// Security: Use a topic through an open root that has the right
test('an open root does not use its topic grants for other members', async () => {
  await grant('publish secrets, subscribe secrets', { to: stranger.id })
  const deputy = await waitForActor('stranger')
  await refusalOf(deputy.stream('greenroom#subscribe', 'secrets').next())
  await refusalOf(deputy.call('greenroom#publish', [['secrets', new Uint8Array([0xdc, 0, 1, 1])]]))
  await using other = deputy.stream('greenroom#subscribe', 'weather')
  expect((await other.next()).value).toBe(0)
})

test('a member logs each refused topic right once, up to a limit', async () => {
  const warnings = (): string[] => stranger.program.stderr.filter((line) => line.includes('shop refuses a topic'))
  await owner.ask('listen', 'complaints')
  await stranger.ask('listen', 'wages')
  for (const message of ['one', 'two', 'three']) await stranger.ask('announce', 'complaints', message)
  const commands = ['publish complaints', 'subscribe wages'].map((right) => `greenroom grant ${stranger.id} '${right}'`)
  for (const command of commands) await stranger.program.waitForLine(command)
  // A change of grants checks all subscriptions again.
  await grant('see')
  for (let n = 0; n < MAX_TOPIC_REFUSALS + 2; n++) await stranger.ask('listen', `wages.${n}`)
  await stranger.program.waitForLine('further refusals are not logged')
  expect(warnings()).toHaveLength(MAX_TOPIC_REFUSALS)
  for (const command of commands) expect(warnings().filter((line) => line.includes(command))).toHaveLength(1)
})

// Security: Publish or subscribe without the right, or after its revocation
test('a revocation stops busy topics, which use streams, in both directions', async () => {
  const { id } = await grant('publish bids, subscribe offers')
  await grant('subscribe closing')
  await root.ping()
  await owner.ask('listen', 'bids')
  await using offers = await topic('offers').subscribe()
  await using closing = await topic('closing').subscribe()
  const received = new Set<unknown>()
  const reading = (async () => {
    for await (const offer of offers) received.add(offer)
  })()
  const exchange = async (message: string): Promise<unknown> =>
    await Promise.all([announceMany('bids', message), owner.ask('announceMany', 'offers', message)])
  await eventually(
    'both directions have a stream',
    async () => {
      await exchange('early')
      const { streams } = await currentRuntime().host.reach(owner.id, [])
      return streams.filter(({ protocol }) => protocol === '/greenroom/topic/1').length === 2
    },
    20_000,
  )
  await exchange('streamed')
  await eventually(
    'they have arrived',
    async () => received.has('streamed') && (await owner.ask('heard')).includes('streamed'),
  )
  await owner.ask('revokeGrant', id)
  await exchange('late')
  await owner.ask('announce', 'closing', 'done')
  await closing.next()
  expect(await owner.ask('heard')).not.toContain('late')
  await offers.return()
  await reading
  expect([...received]).toEqual(['early', 'streamed'])
})

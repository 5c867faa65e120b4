import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import {
  type GreenroomError,
  invite,
  broadcast,
  currentActor,
  Lagged,
  type Portal,
  service,
  topic,
  waitForActor,
} from '../../../index.ts'
import { type GrantOptions, type IssuedGrant, issueGrant, listGrants, revokeGrant } from '../../../admin.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { MAX_TOPIC_REFUSALS } from '../../../patterns/topic/refusals.ts'
import { BUILTINS } from '../../../startup/features.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { holdNursery } from '../../support/hold-nursery.ts'
import { announce, announceMany, price, priceAt, priceThrough, refund, shop, watch } from './fixtures/shop.ts'
import { refusalOf } from './support/members.ts'

let mesh: TestMesh
let owner: TestActor
let stranger: TestActor
let customer: TestActor
let root: Portal
let till: Portal
let expectNothingLeft: () => Promise<void>
let restoreLogs: () => void
const issued: string[] = []
const lines: string[] = []

beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  restoreLogs = redirectLogs((line) => lines.push(line))
  mesh = await openTestMesh({ mesh: 'market', profile: 'lan' })
  owner = await mesh.startActor('shop', { modules: [shop], grants: 'required' })
  const nursery = await holdNursery(owner)
  for (let i = 0; i < 2; i++) await owner.act(() => nursery.startActor('till', { modules: [shop], groups: ['till'] }))
  stranger = await mesh.startActor('stranger', { modules: [shop] })
  customer = await mesh.startActor('customer')
  root = await customer.act(() => waitForActor('shop'))
  till = await customer.act(() => waitForActor('till'))
  // A refusal names the caller only once gossip has brought the caller's record to the actor that refuses.
  const untilKnown = (portal: Portal): Promise<boolean> =>
    eventually(`${portal.name} to know its caller`, async () =>
      (await refusalOf(portal.run(price))).message.includes(currentActor().id),
    )
  for (const portal of [root, till]) await customer.act(() => untilKnown(portal))
  await stranger.act(async () => await untilKnown(await waitForActor('shop')))
})

afterEach(async () => {
  for (const id of issued.splice(0)) await owner.act(() => revokeGrant(id))
})

afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  restoreLogs()
  await expectNothingLeft()
})

async function grant(can: string, options: Partial<GrantOptions> = {}): Promise<IssuedGrant> {
  const made = await owner.act(() => issueGrant({ to: customer.id, can, ...options }))
  issued.push(made.id)
  expect(made.delivered).toBe(true)
  return made
}

/** Subscribes a root to a topic. Returns the growing list of its messages and errors. */
async function listen(actor: TestActor, name: string): Promise<unknown[]> {
  const heard: unknown[] = []
  const messages = await actor.act(() => topic(name).subscribe())
  actor
    .act(async () => {
      for await (const message of messages) heard.push(message)
    })
    .catch((error: unknown) => heard.push(String(error)))
  return heard
}

// Security: Call, inspect or stop an actor
test('without a grant, every kind of request is refused, and the own tree is served', () =>
  customer.act(async () => {
    for (const portal of [root, till]) {
      const { message } = await refusalOf(portal.run(price))
      expect(message).toContain(`greenroom grant ${currentActor().id} 'call shop#price' --at 'shop' --mesh market`)
      await refusalOf(portal.run(refund, { order: 1 }))
      await refusalOf(portal.run(refund, new Uint8Array(600_000)))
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
    for (const { name, needs: need } of BUILTINS)
      if (typeof need === 'string' && !/^(?:nothing|membership)/.test(need))
        await refusalOf(root.call(`greenroom#${name}`))
    expect(await owner.act(() => priceAt('till'))).toBe('9 at till')
  }))

// Security: Probe for functions
test('a refusal does not reveal what exists', () =>
  customer.act(async () => {
    await grant('call shop#price, call other#*')
    const [real, unreal] = [await refusalOf(till.run(refund)), await refusalOf(till.call('shop#nothing'))]
    expect(unreal.message.replaceAll('nothing', 'refund')).toBe(real.message)
    expect(await till.describe()).toEqual([{ id: 'shop#price', kind: 'value' }])
    await expect(till.call('other#thing')).rejects.toThrow(/does not expose other#thing$/)
  }))

test('a grant for another root, or from another machine, is not honoured', () =>
  customer.act(async () => {
    await grant('all', { at: 'warehouse' })
    await issueGrant({ to: currentActor().id, can: 'all', at: 'shop' })
    await refusalOf(root.run(price))
  }))

// Security: Go through a broadcast or service
test('broadcasts and services need the same right as a call', () =>
  customer.act(async () => {
    const refused = { status: 'rejected', reason: { cause: { right: 'call shop#refund' } } }
    expect((await refusalOf(service('till').run(price))).right).toBe('call shop#price')
    await grant('call shop#price')
    expect(await broadcast('till', price)).toMatchObject([{ value: '9 at till' }, { value: '9 at till' }])
    expect(await broadcast('till', refund)).toMatchObject([refused, refused])
    expect(await service('till').run(price)).toBe('9 at till')
    await refusalOf(service('till').run(refund))
  }))

test('a revocation cancels running calls, unless another grant covers them', () =>
  customer.act(async () => {
    const [first, second] = [await grant('call shop#watch'), await grant('call shop#*')]
    const items = till.run(watch)
    await items.next()
    await owner.act(() => revokeGrant(second.id, { reason: 'contract ended' }))
    await grant('see')
    expect((await till.stats()).served.inFlight).toBe(1)
    await owner.act(() => revokeGrant(first.id, { reason: 'contract ended' }))
    expect((await refusalOf(Array.fromAsync(items))).message).toContain('was revoked: contract ended')
    expect(await listGrants()).toContainEqual(expect.objectContaining({ id: first.id, revoked: true }))
  }))

test('a holder passes on a narrower grant, which ends with its source', () =>
  customer.act(async () => {
    const { id: from, expires } = await grant('call shop#p*', { expiresInMs: 3_600_000 })
    await expect(issueGrant({ to: stranger.id, can: 'call shop#*', from })).rejects.toThrow('cannot be passed on')
    const passed = await issueGrant({ to: stranger.id, can: 'call shop#price', from })
    expect(passed).toMatchObject({ expires, at: 'shop', delivered: true })
    expect(await stranger.act(() => priceAt('till'))).toBe('9 at till')
    await expect(stranger.act(() => revokeGrant(passed.text))).rejects.toThrow('nothing that can be revoked')
    await owner.act(() => revokeGrant(from))
    await expect(stranger.act(() => priceAt('till'))).rejects.toThrow(`grant ${from} was revoked`)
  }))

test("a lent portal carries its lender's right to a peer without a grant", () =>
  customer.act(async () => {
    const borrower = await waitForActor('stranger')
    await refusalOf(borrower.run(priceThrough, till))
    await grant('call shop#price, call shop#priceThrough')
    expect(await borrower.run(priceThrough, till.only(price))).toBe('9 at till')
    expect(await service('till').run(priceThrough, borrower)).toBe('9 at stranger')
  }))

test('topics carry messages into and out of the tree only under a grant', () =>
  customer.act(async () => {
    const orders = await listen(owner, 'orders')
    await using prices = await topic('prices').subscribe()
    const exchange = async (message: string): Promise<void> => {
      await root.ping()
      const outcome = await announce('orders', message).catch((error: GreenroomError) => error.code)
      expect(outcome).toBe(message === 'granted' ? undefined : 'NOT_DELIVERED')
      await owner.act(() => announce('prices', message))
    }
    await exchange('before')
    const { id } = await grant('publish orders, subscribe prices')
    await exchange('granted')
    expect((await prices.next()).value).toBe('granted')
    await eventually('the order has arrived', () => orders.length > 0)
    await owner.act(() => revokeGrant(id))
    await exchange('revoked')
    await grant('subscribe prices')
    await exchange('again')
    const next = await prices.next().catch(async (error: unknown) => {
      // The withheld message counts as lost.
      if (!(error instanceof Lagged)) throw error
      return await prices.next()
    })
    expect(next.value).toBe('again')
    expect(orders).toEqual(['granted'])
  }))

test('a flush fails once for a refused message, only for its publisher, and the other subscribers have it', async () => {
  const relay = await mesh.startActor('relay', { gateway: true })
  const nursery = await holdNursery(relay)
  const child = await relay.act(() => nursery.startActor('clerk', { modules: [shop] }))
  const guest = await mesh.startActor('guest', {
    join: await relay.act(() => invite('market', { can: 'publish tips' })),
  })
  const tips = topic('tips')
  await listen(owner, 'tips')
  const heard = await listen(stranger, 'tips')
  const command = `greenroom grant ${relay.id} 'publish tips'`

  await expect(relay.act(() => child.run(announce, 'tips', 'child'))).rejects.toThrow(command)
  for (const [publisher, other] of [
    [relay, guest],
    [guest, relay],
  ] as const) {
    await publisher.act(() => tips.publish(publisher.name))
    await eventually('it has arrived', () => heard.includes(publisher.name))
    await other.act(() => tips.flush())
    await expect(publisher.act(() => tips.flush())).rejects.toThrow(command)
    await publisher.act(() => tips.flush())
  }
  expect(heard).toEqual(['child', 'relay', 'guest'])
  for (const actor of [guest, relay]) await actor.leave()
})

// Security: Use a topic through an open root that has the right
test('an open root does not use its topic grants for other members', () =>
  customer.act(async () => {
    await grant('publish secrets, subscribe secrets', { to: stranger.id })
    const deputy = await waitForActor('stranger')
    await refusalOf(deputy.stream('greenroom#subscribe', 'secrets').next())
    await refusalOf(deputy.call('greenroom#publish', [['secrets', new Uint8Array([0xdc, 0, 1, 1])]]))
    await using other = deputy.stream('greenroom#subscribe', 'weather')
    expect((await other.next()).value).toBe(0)
  }))

test('a member logs each refused topic right once, up to a limit', () =>
  customer.act(async () => {
    const untilLogged = (text: string): Promise<boolean> =>
      eventually(text, () => warnings().some((line) => line.includes(text)))
    const warnings = (): string[] =>
      lines.filter((line) => line.includes(' stranger (') && line.includes('shop refuses a topic'))
    await listen(owner, 'complaints')
    await listen(stranger, 'wages')
    // A root learns of a subscription only once its tree has published that topic.
    const wages = Array.from({ length: MAX_TOPIC_REFUSALS + 2 }, (_, n) => `wages.${n}`)
    for (const name of ['wages', ...wages]) await owner.act(() => announce(name, 'secret'))
    for (const message of ['one', 'two', 'three'])
      await expect(stranger.act(() => announce('complaints', message))).rejects.toThrow('shop has refused')
    const commands = ['publish complaints', 'subscribe wages'].map(
      (right) => `greenroom grant ${stranger.id} '${right}'`,
    )
    for (const command of commands) await untilLogged(command)
    // A change of grants checks all subscriptions again.
    await grant('see')
    for (const name of wages) await listen(stranger, name)
    await untilLogged('further refusals are not logged')
    expect(warnings()).toHaveLength(MAX_TOPIC_REFUSALS)
    for (const command of commands) expect(warnings().filter((line) => line.includes(command))).toHaveLength(1)
  }))

// Security: Publish or subscribe without the right, or after its revocation
test('a revocation stops busy topics, which use streams, in both directions', () =>
  customer.act(async () => {
    const { id } = await grant('publish bids, subscribe offers')
    await grant('subscribe closing')
    await root.ping()
    const bids = await listen(owner, 'bids')
    await using offers = await topic('offers').subscribe()
    await using closing = await topic('closing').subscribe()
    const received = new Set<unknown>()
    const reading = (async () => {
      for await (const offer of offers) received.add(offer)
    })()
    const exchange = async (message: string): Promise<unknown> =>
      await Promise.all([announceMany('bids', message), owner.act(() => announceMany('offers', message))])
    await eventually(
      'both directions have a stream',
      async () => {
        await exchange('early')
        const { streams } = await currentRuntime().network.reach(owner.id, [])
        return streams.filter(({ protocol }) => protocol === '/greenroom/topic/1').length === 2
      },
      20_000,
    )
    await exchange('streamed')
    await eventually('they have arrived', () => received.has('streamed') && bids.includes('streamed'))
    await owner.act(() => revokeGrant(id))
    await owner.act(() => announceMany('offers', 'late'))
    await expect(announceMany('bids', 'late')).rejects.toMatchObject({ code: 'NOT_DELIVERED' })
    await owner.act(() => announce('closing', 'done'))
    await closing.next()
    expect(bids).not.toContain('late')
    await offers.return()
    await reading
    expect([...received]).toEqual(['early', 'streamed'])
  }))

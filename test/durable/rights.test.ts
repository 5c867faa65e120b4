import { expect, onTestFinished, test } from 'vitest'
import { replicaState } from '../../durable/replica/replica-state.ts'
import { pack, toBytes } from '../../durable/store/format.ts'
import { groupMembers, invite, waitForActor } from '../../index.ts'
import { issueGrant } from '../../admin.ts'
import { readVitals } from '../../observe.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../testing/index.ts'
import { refusalOf } from '../features/grants/support/members.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { jamLater, tills } from '../telemetry/fixtures/tills.ts'
import { gate, holding, RING, sides } from './fixtures/ring.ts'
import { write } from './store/support.ts'
import { add, boxes, countOf, inBox } from './support.ts'

expectNothingLeft()

async function openBank(): Promise<TestMesh> {
  return await openTestMesh({ mesh: 'bank', profile: 'lan', gateway: true, logLevel: 'silent' })
}

async function grant(from: TestActor, to: TestActor, can: string[]): Promise<void> {
  await from.act(async () => {
    await waitForActor(to.name)
    expect((await issueGrant({ to: to.id, can })).delivered).toBe(true)
  })
}

/** Holds the functions of the ring until the result is called. */
function closeGate(): () => void {
  const { promise, resolve } = Promise.withResolvers<void>()
  gate.isOpen = promise
  holding.clear()
  onTestFinished(() => resolve())
  return resolve
}

const nextOf = (i: number) => RING[(i + 1) % RING.length]!

/** One replica for each kind. Each requires grants, and may call one function of the next. */
async function startRing(mesh: TestMesh): Promise<TestActor[]> {
  const replicas: TestActor[] = []
  for (const side of RING)
    replicas.push(await mesh.startActor(side, { modules: [sides[side].kind], grants: 'required' }))
  for (const [i, replica] of replicas.entries()) {
    await grant(replicas[(i + 1) % RING.length]!, replica, [`call ${nextOf(i)}#touch`])
    await replica.act(() =>
      eventually('it knows the next kind', () => groupMembers(`entity:${nextOf(i)}`).length === 1),
    )
  }
  return replicas
}

// Security: Learn other callers' keys from a call cycle
test("a cycle is found with only the rights of its calls, and its error names no other caller's key", async () => {
  await using mesh = await openBank()
  const replicas = await startRing(mesh)
  const open = closeGate()
  const calls = RING.map((side, i) =>
    replicas[i]!.act(() => sides[side].pass(`key ${side}`, nextOf(i), `key ${nextOf(i)}`)),
  )
  await eventually('all hold their key', () => holding.size === RING.length)
  open()
  const outcomes = await Promise.allSettled(calls)
  expect(outcomes.map(({ status }) => status)).toContain('rejected')
  for (const [i, outcome] of outcomes.entries()) {
    if (outcome.status === 'fulfilled') continue
    const [own, called] = [RING[i]!, nextOf(i)].map((side) => `"${side}/key ${side}"`)
    expect(outcome.reason).toMatchObject({
      cause: { code: 'CALL_CYCLE', message: expect.stringContaining(`: ${own} -> ${called} -> … -> ${own}.`) },
    })
  }
})

test('a call that waits for a cycle without being part of it does not fail', async () => {
  await using mesh = await openBank()
  const replica = await mesh.startActor('replica', { modules: [sides.north.kind] })
  const { north } = sides
  const open = closeGate()
  await replica.act(async () => {
    const bystander = north.pass('c', 'north', 'a')
    const cycle = Promise.allSettled([north.pass('a', 'north', 'b'), north.pass('b', 'north', 'a')])
    await eventually('all hold their key', () => holding.size === 3)
    open()
    expect(await bystander).toBe('touched')
    expect(await cycle).toContainEqual(expect.objectContaining({ status: 'rejected' }))
  })
})

// Security: Ask which keys an entity is calling
test('a probe tells nothing of the keys that an entity is calling', async () => {
  await using mesh = await openBank()
  const replica = await mesh.startActor('replica', { modules: [sides.north.kind], grants: 'required' })
  const visitor = await mesh.startActor('visitor')
  const ask = async (name: string, argument: unknown): Promise<unknown> =>
    await visitor.act(async () => await (await waitForActor('replica')).call(`greenroom#${name}`, argument))
  const release = closeGate()
  const held = replica.act(() => sides.north.hold('clinic'))
  await eventually('the clinic is held', () => holding.has('north/clinic'))
  gate.isOpen = Promise.resolve()
  const paying = replica.act(() => sides.north.pass('ada', 'north', 'clinic'))
  await eventually('ada calls it', () => holding.has('north/ada'))

  await grant(replica, visitor, ['call north#*'])
  expect(await ask('entityProbe', { id: 'guess', from: 'north/clinic', to: 'north/ada', hops: 0 })).toBeUndefined()
  await expect(ask('entityProbe', { id: 7 })).rejects.toThrow('a probe is malformed')
  release()
  await Promise.all([held, paying])
})

async function startJammedShop(mesh: TestMesh, options: { grants?: 'required' }): Promise<TestActor> {
  const shop = await mesh.startActor('shop', { modules: [tills], ...options })
  await shop.act(async () => {
    await tills.get('ada').run(jamLater, 'print', 'card 4111')
    await eventually('the timer has failed', async () => (await readVitals()).entities?.[0]?.failingTimers === 1)
  })
  return shop
}

async function tillsSeenBy(reader: TestActor): Promise<unknown> {
  return await reader.act(async () => (await readVitals(await waitForActor('shop'))).entities?.[0])
}

const failingWith = (text: string) => ({
  failingTimers: 1,
  failures: [{ key: 'ada', name: 'print', error: expect.stringContaining(text) }],
})

// Security: Read a timer's error with only the right to see
test("a member needs the right logs for a timer's error, but not for the count", async () => {
  await using mesh = await openBank()
  const shop = await startJammedShop(mesh, { grants: 'required' })
  const visitor = await mesh.startActor('visitor')
  await grant(shop, visitor, ['see'])
  expect(await tillsSeenBy(visitor)).toMatchObject(failingWith("needs the right 'logs'"))
  const invoked = await visitor.act(
    async () => await (await waitForActor('shop')).call('greenroom#call', 'greenroom#vitals', 'me'),
  )
  expect(invoked).toMatchObject({ entities: [failingWith("needs the right 'logs'")] })
  await grant(shop, visitor, ['logs'])
  expect(await tillsSeenBy(visitor)).toMatchObject(failingWith('card 4111'))
})

// Security: Read a timer's error through the gateway's rights
test("a guest needs the right logs for a timer's error, although its gateway has it", async () => {
  await using mesh = await openBank()
  await startJammedShop(mesh, {})
  const startGuest = async (can: string[]): Promise<TestActor> =>
    await mesh.startActor('guest', { join: await mesh.act(() => invite('bank', { can })) })
  expect(await tillsSeenBy(await startGuest(['see']))).toMatchObject(failingWith("needs the right 'logs'"))
  expect(await tillsSeenBy(await startGuest(['see', 'logs']))).toMatchObject(failingWith('card 4111'))
})

// Security: Make up a timer
test('a notice needs no grant, and can neither make up a timer nor bring one forward', async () => {
  await using mesh = await openBank()
  const replica = await mesh.startActor('replica', { modules: [boxes], grants: 'required' })
  const visitor = await mesh.startActor('visitor')
  const tell = async (timer: object): Promise<unknown> => {
    const news = { kind: 'box', timers: [timer], hasPolled: true, hasMissed: false }
    return await visitor.act(async () => await (await waitForActor('replica')).call('greenroom#entityTimers', news))
  }
  const { store } = await replica.act(() => replicaState.of(currentRuntime())!)
  await replica.act(async () => {
    await inBox('ada', (self) => self.setTimer('later', 3_600_000, add, 1_000))
    await inBox('bob', (self) => self.setTimer('now', 0, add, 1))
    await eventually('add is known to be plain', () => countOf('bob'))
  })
  const [stored] = await store.due(['box'], Infinity)
  const call = pack(['add', [100]], 'args')
  const body = toBytes(call)
  const due = { ...stored!, name: 'send:2', id: '2', due: 1, body: toBytes(pack(['add', [0]], 'args')) }
  await store.commit([write('other/1', { setTimers: [due] })])
  for (const forged of [{}, { due: 0 }, { due: 0, name: 'send:1' }, { ...due, body }])
    expect(await tell({ ...stored, body, call, passed: [], ...forged })).toBe(true)
  await expect(tell({ ...stored, path: 'box/\0', passed: [] })).rejects.toThrow('malformed')
  await replica.act(async () => {
    await inBox('ada', (self) => self.setTimer('now', 0, add, 1))
    expect(await eventually('a later timer has fired', () => countOf('ada'))).toBe(1)
  })
})

test('read() needs its own right', async () => {
  await using mesh = await openBank()
  const replica = await mesh.startActor('replica', { modules: [boxes], grants: 'required' })
  const visitor = await mesh.startActor('visitor')
  const read = async (): Promise<unknown> => await visitor.act(() => boxes.get('ada').read())
  await grant(replica, visitor, ['call box#add'])
  expect(await refusalOf(read())).toMatchObject({ right: 'call box#$read' })
  await grant(replica, visitor, ['call box#$read'])
  expect(await read()).toEqual({ count: 0 })
})

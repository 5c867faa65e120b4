import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { groupMembers, invite, type Portal, waitForActor } from '../../index.ts'
import { issueGrant, revokeGrant } from '../../admin.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../testing/index.ts'
import { refusalOf } from '../features/grants/support/members.ts'
import { eventually } from '../support/eventually.ts'
import { watchLeftovers } from '../support/expect-nothing-left.ts'
import { accounts, deposit, statement } from './fixtures/guarded.ts'

const RIGHTS = ['call account#deposit', 'call account#$watch', 'call account#$list']

let mesh: TestMesh
let replicas: TestActor[]

/** Opens a mesh with two replicas for the `describe` block. */
function useReplicas(options: { grants?: 'required' }): void {
  let expectNothingLeft: () => Promise<void>
  beforeAll(async () => {
    expectNothingLeft = watchLeftovers()
    mesh = await openTestMesh({ mesh: 'bank', profile: 'lan', gateway: true })
    replicas = []
    for (const name of ['north', 'south'])
      replicas.push(await mesh.startActor(name, { modules: [accounts], ...options }))
    for (const actor of [mesh, ...replicas]) await actor.act(untilBothServe)
  })
  afterAll(async () => {
    await mesh[Symbol.asyncDispose]()
    await expectNothingLeft()
  })
}

const untilBothServe = () => eventually('both replicas are known', () => groupMembers('entity:account').length === 2)

async function startGuest(can: string[]): Promise<TestActor> {
  return await mesh.startActor('guest', { join: await mesh.act(() => invite('bank', { can })) })
}

/** Calls, watches and lists keys that begin with `prefix`. There are enough for both replicas to have some. */
async function expectServed(prefix: string): Promise<void> {
  const keys = Array.from({ length: 10 }, (_, n) => `${prefix}${n}`)
  await using states = accounts.get(keys[0]!).watch()
  expect((await states.next()).value).toEqual({ cents: 0 })
  for (const key of keys) expect(await accounts.get(key).run(deposit, 5)).toBe(5)
  expect((await states.next()).value).toEqual({ cents: 5 })
  expect(await Array.fromAsync(accounts.list({ prefix }))).toEqual(keys.map((key) => ({ key, state: { cents: 5 } })))
}

/** `refusalOf` gives up long before a call would stop waiting for a replica. */
async function expectRefused(key: string): Promise<void> {
  const account = accounts.get(key)
  const refusals = await Promise.all(
    [account.run(deposit, 5), account.watch().next(), accounts.list().next()].map(refusalOf),
  )
  expect(refusals.map(({ right }) => right)).toEqual(RIGHTS)
  expect(await replicas[0]!.act(() => account.run(statement))).toBe(`${key} has 0`)
}

describe('in an open mesh', () => {
  useReplicas({})

  test('a guest calls, watches and lists with just those rights', async () => {
    const guest = await startGuest(RIGHTS)
    await guest.act(() => expectServed('guest '))
  })

  // Security: Call, watch or list entities without the right
  test.each(['call account#statement', 'call shop#*', 'see'])(
    'a guest with only %s is refused at once',
    async (can) => {
      const guest = await startGuest([can])
      await guest.act(() => expectRefused('ada'))
    },
  )

  // Security: Reuse a call's id to read another result
  test('an id returns only the result of its own key and function', async () => {
    const withId = (key: string) => accounts.get(key).with({ id: 'order-1' })
    expect(await mesh.act(() => withId('eve').run(statement))).toBe('eve has 0')
    expect(await mesh.act(() => withId('bob').run(deposit, 7))).toBe(7)
    const guest = await startGuest(['call account#deposit'])
    await guest.act(async () => {
      expect(await withId('eve').run(deposit, 1)).toBe(1)
      await refusalOf(withId('eve').run(statement))
      // An id cannot spell the receipt of another function.
      const north = await waitForActor('north')
      expect(await north.call('account#deposit', { key: 'eve', id: 'order-1#statement' }, 1)).toBe(2)
      // Whoever may make the same call gets its first result.
      expect(await withId('bob').run(deposit, 1)).toBe(7)
    })
  })

  // Security: Reuse a call's id to read another result
  test('the id of a routed call returns only the result of its own key and function', async () => {
    const repeat = (name: string, key: string, ...args: unknown[]): Promise<unknown> =>
      replicas[0]!.portal.call(`account#${name}`, [key, 'call-1', 0, Date.now() + 30_000, true, null, []], ...args)
    expect(await repeat('deposit', 'ivy', 7)).toEqual([7])
    expect(await repeat('deposit', 'ivy', 7)).toEqual([7])
    expect(await repeat('statement', 'ivy')).toEqual(['ivy has 7'])
    expect(await repeat('deposit', 'joe', 1)).toEqual([1])
  })
})

describe('where replicas require grants, and have given each other none', () => {
  useReplicas({ grants: 'required' })

  async function startClient(can: string[], from: TestActor[]): Promise<TestActor> {
    const client = await mesh.startActor('client')
    await client.act(untilBothServe)
    for (const replica of from)
      expect((await replica.act(() => issueGrant({ to: client.id, can }))).delivered).toBe(true)
    return client
  }

  // Security: Call, watch or list entities without a grant
  test('a member without the right is refused at once, and so is one whose grant is revoked', async () => {
    const client = await startClient(['call account#statement'], replicas)
    await client.act(() => expectRefused('ada'))
    const { id } = await replicas[0]!.act(() => issueGrant({ to: client.id, can: RIGHTS }))
    await client.act(async () => {
      await using states = accounts.get('ada').watch()
      expect((await states.next()).value).toEqual({ cents: 0 })
      await replicas[0]!.act(() => revokeGrant(id))
      await refusalOf(states.next())
      await expectRefused('ada')
    })
  })

  test.each([2, 1])('a member with the rights from %i of them calls, watches and lists', async (count) => {
    const client = await startClient(RIGHTS, replicas.slice(0, count))
    await client.act(() => expectServed(`${count} `))
  })

  test('each replica serves a call with a plain key by itself', async () => {
    const client = await startClient(['call account#*'], replicas)
    await client.act(async () => {
      const [north, south] = (await Promise.all([waitForActor('north'), waitForActor('south')])) as [Portal, Portal]
      for (let key = 0; key < 10; key++) {
        expect(await north.call('account#deposit', `plain ${key}`, 5)).toBe(5)
        expect(await south.call('account#deposit', `plain ${key}`, 5)).toBe(10)
        expect(await north.call('account#statement', `plain ${key}`)).toBe(`plain ${key} has 10`)
        expect(await north.call('account#servedBy', `plain ${key}`)).toBe('north')
      }
      for (const replica of [north, south]) {
        await using states = replica.stream('account#$watch', 'plain 0')
        expect((await states.next()).value).toEqual({ cents: 10 })
        expect(await Array.fromAsync(replica.stream('account#$list', { prefix: 'plain' }))).toHaveLength(10)
      }
    })
  })
})

import * as fc from 'fast-check'
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { invite, NotGranted, waitForActor } from '../../../index.ts'
import { issueGrant } from '../../../admin.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { joinMesh } from '../../../web/index.ts'
import { openService, openValve, userOf } from '../../features/pages/support.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { newFile, opened } from '../store/support.ts'
import { anyKey, anyQuery, anyState, expectedKeys } from './model.ts'
import { keysOf, type Booking, declareBookings, importStates, manyStates, serve, set } from './support.ts'
import { pagedKeys } from './query-laws.ts'

// The meshes end after `afterEach`.
beforeEach(() => onTestFinished(watchLeftovers()))

const authenticate = (request: Parameters<typeof userOf>[0]) => ({ user: userOf(request)!, can: ['call booking#*'] })

/** It masks one field with a value that others really have, and leaves out another for some tenants. */
function masked({ tenant, status, at }: Booking): Booking {
  return tenant === 'a'
    ? { tenant, status, at }
    : tenant === 1
      ? { tenant, status: false, at }
      : { tenant, status: false }
}

// Security: Learn a hidden key or field from a query or count
test.each(fixedSeeds(2))("a user's query equals a filter on their views, with seed %i", async (seed) => {
  const bookings = declareBookings({
    indexes: [['tenant', 'status']],
    ...(seed % 2 === 0 && { publicFields: ['tenant'] }),
    allow: ({ state }) => state['tenant'] !== 'b',
    view: masked,
  })
  const { mesh, put } = await serve(bookings, 'memory:')
  const states = new Map<string, Booking>(await fc.sample(fc.tuple(anyKey, anyState), { seed, numRuns: 150 }))
  await Promise.all(Array.from(states, async ([key, state]) => await put(key, { ...state, marker: 1 })))
  const views = new Map(
    [...states].filter(([, { tenant }]) => tenant !== 'b').map(([key, state]) => [key, masked(state)]),
  )
  for (const [query, limit] of await fc.sample(fc.tuple(anyQuery, fc.integer({ min: 10, max: 60 })), {
    seed,
    numRuns: 60,
  })) {
    const { where, prefix = '' } = query
    const found = await mesh.actAs('ada', async () => [
      await pagedKeys(bookings, query, limit),
      await bookings.count({ where, prefix }),
    ])
    expect({ query, found }).toEqual({
      query,
      found: [expectedKeys(views, query), expectedKeys(views, { where, prefix }).length],
    })
  }
})

test('a page lists and counts across a lost connection, and gets no byte of what is hidden', async () => {
  const url = `sqlite:${newFile()}`
  const states = manyStates(2_800).map(([key, state]): [string, Booking] =>
    state['tenant'] === 't0' ? [key, { ...state, at: `secret ${key}` }] : [`secret ${key}`, state],
  )
  await importStates(await opened(url), states)
  const bookings = declareBookings({
    publicFields: ['tenant'],
    allow: ({ user, state }) => state['tenant'] === user,
    view: ({ status }) => ({ status, at: null }),
  })
  const { mesh } = await serve(bookings, url, 2)
  await using service = await openService(mesh, { authenticate })
  await using valve = await openValve(service.port)
  using page = await joinMesh({ url: `${valve.url}?user=t0` })
  const ofPage = page.entities('booking')

  const keys: string[] = []
  for await (const { key, cursor } of ofPage.list({ where: { tenant: 't0' }, orderBy: { at: 'desc' } })) {
    if (keys.push(key) === 250) valve.cut()
    expect(Buffer.from(cursor, 'base64url').toString()).not.toContain('secret')
  }
  expect(keys).toEqual(
    states
      .map(([key]) => key)
      .filter((key) => key.startsWith('key'))
      .toSorted()
      .toReversed(),
  )
  expect(await Array.fromAsync(ofPage.list({ where: { status: 'unpaid' }, limit: 1 }))).toMatchObject([
    { key: 'key 0', state: { status: 'unpaid' } },
  ])
  const counts = [{}, { status: 'unpaid' }, { tenant: 't1' }, { at: 'secret key 7' }].map((where) =>
    ofPage.count({ where }),
  )
  expect(await Promise.all(counts)).toEqual([400, 40, 0, 0])
  const unknown = await failureOf(ofPage.count({ where: { staus: 1 } }))
  expect(unknown).toMatchObject({ cause: { code: 'INVALID_ARGUMENT', message: expect.not.stringContaining('tenant') } })
  expect(valve.received()).not.toContain('secret')
})

test("a user learns no key from a failed query, and the log says what a view lacks for 'fields'", async () => {
  const url = `sqlite:${newFile()}`
  await importStates(await opened(url), [['secret', { at: [] }]])
  const fields = ({ at, user }: Booking) => ({ at, name: at === 'x' ? (user as Booking)['name'] : null })
  const bookings = declareBookings({
    fields,
    publicFields: ['at'],
    allow: ({ key }) => key === 'own',
    view: ({ at }) => ({ at }),
  })
  const { mesh, put, log } = await serve(bookings, url)
  await put('own', { at: 'x', user: { name: 'Ada' } })
  await using service = await openService(mesh, { authenticate })
  using page = await service.join('ada')
  const failed = await failureOf(page.entities('booking').count({ where: { at: 'x' } }))
  expect(failed).toMatchObject({ message: expect.not.stringContaining('secret'), cause: { code: 'FIELDS_FAILED' } })
  await expect(page.entities('booking').count({ where: { name: 'Ada' } })).rejects.toThrow('publicFields')
  expect(log.join()).toContain('publicFields')
})

// Security: Erase entities without the right
test("queries need the right to list, and erasing needs 'end' too, which no user has", async () => {
  const bookings = declareBookings({ allow: () => true })
  await using mesh = await openTestMesh({ mesh: 'hotel', profile: 'lan', gateway: true, logLevel: 'silent' })
  const shop = await mesh.startActor('shop', { modules: [bookings], grants: 'required' })
  await shop.act(() => bookings.get('a').run(set, { status: 'paid' }))
  const outcomeWith = async (role: string, ...can: string[]): Promise<unknown[]> => {
    const join = role === 'guest' ? { join: await shop.act(() => invite('hotel', { can })) } : {}
    const visitor = await mesh.startActor(`${role} ${can.length}`, join)
    if (role === 'member')
      await shop.act(async () => await issueGrant({ to: (await waitForActor(visitor.name)).id, can }))
    const tries = [() => keysOf(bookings.list({ where: { status: 'paid' } })), () => bookings.erase({ key: 'none' })]
    const right = (error: Error) => ((error.cause ?? error) as NotGranted).right
    return await Promise.all(tries.map(async (attempt) => await visitor.act<unknown>(attempt).catch(right)))
  }
  expect(await outcomeWith('member', 'call booking#*')).toEqual([['a'], 'end'])
  expect(await outcomeWith('member', 'end', 'call booking#set')).toEqual(['call booking#$list', 'call booking#$erase'])
  expect(await outcomeWith('member', 'see', 'end', 'call booking#$erase')).toMatchObject([
    'call booking#$list',
    { entities: 0 },
  ])

  await using service = await openService(shop, { authenticate })
  using page = await service.join('ada')
  await expect(
    page.portal('shop').stream('greenroom#entityErase', 'booking', { all: true })[Symbol.asyncIterator]().next(),
  ).rejects.toThrow(NotGranted)
  expect(await page.entities('booking').count()).toBe(1)
})

test('a guest erases only with both rights', async () => {
  const bookings = declareBookings()
  await using mesh = await openTestMesh({ mesh: 'hotel', profile: 'lan', gateway: true, logLevel: 'silent' })
  await mesh.startActor('shop', { modules: [bookings] })
  await mesh.act(() => bookings.get('a').run(set, { at: new Date(5) }))
  const invitationFor = async (...can: string[]) => await mesh.act(() => invite('hotel', { can }))
  const caller = await mesh.startActor('caller', { join: await invitationFor('call booking#*') })
  await expect(caller.act(() => bookings.erase({ key: 'a' }))).rejects.toThrow("'end'")
  const operator = await mesh.startActor('operator', { join: await invitationFor('see', 'end', 'call booking#$erase') })
  expect(await operator.act(() => bookings.erase({ key: 'a' }))).toMatchObject({ entities: 1 })
})

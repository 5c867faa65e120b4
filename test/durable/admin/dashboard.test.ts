import { expect, test } from 'vitest'
import { type Dashboard, serveDashboard } from '../../../cli/dashboard/server.ts'
import { MeshView } from '../../../cli/kit/mesh/mesh-view.ts'
import { invite, observeMesh, waitForActor } from '../../../index.ts'
import { issueGrant } from '../../../admin.ts'
import { readVitals } from '../../../observe.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { Client } from '../../cli/dashboard/support/client.ts'
import { eventually } from '../../support/eventually.ts'
import { tills } from '../../telemetry/fixtures/tills.ts'
import { newFile } from '../store/support.ts'
import { failing, parked, postTo, seed } from './support.ts'

const ADA = { key: 'ada', work: 'timer:pay', id: 'first' }

async function meshWith(...timers: Parameters<typeof seed>[1]): Promise<TestMesh> {
  const store = `sqlite:${newFile()}`
  await seed(store, timers)
  return await openTestMesh({ mesh: 'bank', profile: 'lan', gateway: true, store, logLevel: 'silent' })
}

/** A dashboard that has the rights of an actor. */
async function dashboardOf(actor: TestActor, act: boolean): Promise<Dashboard> {
  const connect = async (): Promise<MeshView> => {
    const observer = await actor.act(() => observeMesh())
    return new MeshView(observer, await observer.snapshot({ limit: 0 }), await observer.members())
  }
  return await serveDashboard(':0', { mesh: 'bank', act, intervalMs: 250, connect })
}

// Security: Look up a key, or retry or drop its work, without the right
test.each(['member', 'guest'])("a %s's dashboard shows and does only what its rights allow", async (role) => {
  await using mesh = await meshWith(parked('ada', { id: ADA.id }))
  const shop = await mesh.startActor('shop', { modules: [tills], grants: role === 'member' ? 'required' : 'open' })
  const startVisitor = async (can: string[]): Promise<TestActor> => {
    if (role === 'guest') return await mesh.startActor('guest', { join: await mesh.act(() => invite('bank', { can })) })
    const visitor = await mesh.startActor(`visitor ${can.length}`)
    await shop.act(async () => await issueGrant({ to: (await waitForActor(visitor.name)).id, can }))
    return visitor
  }
  const answersWith = async (...can: string[]): Promise<object> => {
    await using dashboard = await dashboardOf(await startVisitor(can), true)
    const client = new Client(dashboard.url)
    using page = await client.live()
    await page.next(({ actors }) => actors?.set.find(({ groups }) => groups.includes('entity:till')))
    return {
      failures: await postTo(client, 'work'),
      timers: await postTo(client, 'work', { key: 'ada' }),
      state: await postTo(client, 'state', { key: 'ada' }),
      keys: await postTo(client, 'keys'),
      drop: await postTo(client, 'repair', { act: 'drop', ...ADA }),
      retry: await postTo(client, 'repair', { act: 'retry', ...ADA }),
    }
  }
  const needs = (right: string): string => `403 this needs the right '${right}'`
  const listWith = (error: string): object => ({ items: [{ function: 'pay', status: 'parked', error, target: ADA }] })
  const withoutErrors = listWith("reading its error needs the right 'logs'")
  expect(await answersWith('see', 'call till#*')).toMatchObject({
    failures: withoutErrors,
    timers: withoutErrors,
    state: { state: '{ cents: 0 }', isStored: true },
    keys: { items: [{ key: 'ada', state: '{ cents: 0 }' }], hasMore: false },
    drop: needs('end'),
    retry: needs('end'),
  })
  expect(await answersWith('see', 'call till#$read', 'logs')).toHaveProperty('state', {
    state: '{ cents: 0 }',
    omitted: 0,
  })
  const caller = await startVisitor(['call till#*'])
  const listing = caller.act(async () => await (await waitForActor('shop')).call('greenroom#entityFailing', 'till', 0))
  await expect(listing).rejects.toThrow("the right 'see'")
  expect(await answersWith('see', 'logs', 'end', 'call till#$retry', 'call other#*')).toMatchObject({
    failures: listWith('card 4111'),
    timers: needs('call till#$read'),
    state: needs('call till#$read'),
    keys: needs('call till#$list'),
    drop: needs('call till#$drop'),
    retry: { message: 'timer:pay of till ada is due now' },
  })
})

// Security: Reach another kind in a replica's store
test('a replica sends no unasked error, and changes neither another kind nor a timer that was set again', async () => {
  await using mesh = await meshWith(parked('ada'), parked('ada', { path: 'vault/ada', id: ADA.id }))
  await mesh.startActor('shop', { modules: [tills] })
  await mesh.act(async () => {
    const shop = await waitForActor('shop')
    const drop = (kind: string) => shop.call('greenroom#entityRepair', 'drop', kind, ADA.key, ADA.work, ADA.id)
    await expect(drop('vault')).rejects.toThrow('does not serve')
    await expect(shop.call('greenroom#entityFailing', 'vault', 0)).rejects.toThrow('does not serve')
    expect(await drop('till')).toBe('gone')
    expect(await shop.call('greenroom#entityFailing', 'till', 0, 'yes')).toMatchObject({ items: [{ error: null }] })
  })
})

test('parked work shows before 1,000 failures, and a read-only dashboard does not drop it', async () => {
  const many = Array.from({ length: 1_001 }, (_, i) => failing('a', { name: `send:${i}` }))
  await using mesh = await meshWith(...many, parked('ada', { id: ADA.id }))
  const shop = await mesh.startActor('shop', { modules: [tills] })
  await using dashboard = await dashboardOf(shop, false)
  const client = new Client(dashboard.url)
  using page = await client.live()
  await page.next(({ actors }) => actors?.set[0])
  expect(await postTo(client, 'repair', { act: 'drop', ...ADA })).toMatch(/^403 .* --act/)
  expect(await postTo(client, 'work')).toHaveProperty('items.0.key', 'ada')
  expect(await postTo(client, 'work', { page: 999 })).toMatchObject({ items: [{ key: 'a' }], isComplete: false })
  expect(await postTo(client, 'work', { key: 'ada' })).toMatchObject({ total: 1, isComplete: true })
  for (const key of ['', 'ad', 'adam']) expect(await postTo(client, 'state', { key })).toHaveProperty('isStored', false)
  expect(await postTo(client, 'work', { kind: 'vault' })).toContain("no actor serves 'vault'")
  await eventually('it is counted', () => shop.act(async () => (await readVitals()).entities?.[0]?.parkedTimers === 1))
})

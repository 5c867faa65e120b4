import { expect, test } from 'vitest'
import { issueGrant, revokeGrant } from '../../../admin.ts'
import { findActors, invite, NotGranted, waitForActor } from '../../../index.ts'
import { openTestMesh, type TestActor } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { board, flags, online } from './fixtures/board.ts'
import { listAt } from './support/watch.ts'

expectNothingLeft()

async function grant(by: TestActor, to: TestActor, can: string): Promise<string> {
  return (await by.act(() => issueGrant({ to: to.id, can }))).id
}

/** Waits until a list is as wanted. A refused feed is opened again only after a delay. */
async function untilListed(reader: TestActor, source: typeof online | typeof flags, wanted: string): Promise<void> {
  await eventually(
    `the list is '${wanted}'`,
    async () => (await listAt(reader, source).catch(() => ['refused'])).join() === wanted,
  )
}

test('a member reads a map with subscribe, and writes with publish', async () => {
  await using mesh = await openTestMesh({ mesh: 'studio' })
  const keeper = await mesh.startActor('keeper', { modules: [flags], grants: 'required' })
  const member = await mesh.startActor('member')
  await keeper.act(() => flags.set('beta', 1))
  await expect(listAt(member, flags)).rejects.toMatchObject({ code: 'NOT_GRANTED', right: 'subscribe flags' })
  const reading = await grant(keeper, member, 'subscribe flags')
  expect(await listAt(member, flags)).toEqual(['beta=1'])
  await expect(member.act(() => flags.delete('beta'))).rejects.toMatchObject({ right: 'publish flags' })
  await grant(keeper, member, 'publish flags')
  await member.act(() => flags.set('beta', 2))
  expect(await listAt(keeper, flags)).toEqual(['beta=2'])
  await member.act(async () => {
    const watch = flags.watch()
    await watch.next()
    await keeper.act(() => revokeGrant(reading))
    expect(await failureOf(watch.next())).toBeInstanceOf(NotGranted)
  })
})

test('keepers that require grants merge once each has granted the other both rights', async () => {
  await using mesh = await openTestMesh({ mesh: 'studio' })
  const a = await mesh.startActor('a', { modules: [flags], grants: 'required' })
  const b = await mesh.startActor('b', { modules: [flags], grants: 'required' })
  await a.act(() => flags.set('a', 1))
  await b.act(() => flags.set('b', 1))
  expect([await listAt(a, flags), await listAt(b, flags)]).toEqual([['a=1'], ['b=1']])
  await grant(a, b, 'publish flags, subscribe flags')
  await grant(b, a, 'publish flags, subscribe flags')
  for (const keeper of [a, b]) await untilListed(keeper, flags, 'a=1,b=1')
})

test('a keeper that requires grants takes no row from one without the right to publish', async () => {
  await using mesh = await openTestMesh({ mesh: 'studio' })
  const other = await mesh.startActor('other', { modules: [flags] })
  await other.act(() => flags.set('foreign', 1))
  const guarded = await mesh.startActor('guarded', { modules: [flags], grants: 'required' })
  await guarded.act(() => flags.set('own', 1))
  expect(await listAt(guarded, flags)).toEqual(['own=1'])
})

test('a reader that requires grants lists the presence only of those that may publish', async () => {
  await using mesh = await openTestMesh({ mesh: 'studio' })
  const reader = await mesh.startActor('reader', { grants: 'required' })
  const server = await mesh.startActor('server')
  await server.act(() => online.add('ada', 1))
  await eventually('the group is known', () =>
    reader.act(() => findActors({ where: { groups: ['greenroom:presence:online'] } }).length === 1),
  )
  expect(await listAt(reader, online)).toEqual([])
  const id = await grant(reader, server, 'publish online')
  await untilListed(reader, online, 'ada=1')
  await reader.act(() => revokeGrant(id))
  await untilListed(reader, online, '')
})

test('a guest gets neither, whatever its rights', async () => {
  await using mesh = await openTestMesh({ mesh: 'studio' })
  const gateway = await mesh.startActor('gateway', { modules: [board, flags], gateway: true })
  const guest = await mesh.startActor('guest', {
    join: await gateway.act(() => invite('studio', { can: ['call *', 'publish *', 'subscribe *'] })),
  })
  await guest.act(async () => {
    await expect(flags.get('beta')).rejects.toMatchObject({ code: 'ONLY_A_GUEST' })
    await expect(online.add('ada', 1)).rejects.toMatchObject({ code: 'ONLY_A_GUEST' })
    const portal = await waitForActor('gateway')
    await expect(portal.call('greenroom#mapWrite', 'flags', 'beta')).rejects.toThrow('only members')
    await expect(Array.fromAsync(portal.stream('greenroom#liveFeed', 'flags', 'mirror'))).rejects.toThrow(
      'only members',
    )
  })
})

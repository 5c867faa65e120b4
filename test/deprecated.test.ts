// Uses every deprecated name, as a program written against a released build does.
import { expect, expectTypeOf, test } from 'vitest'
import type * as greenroom from '../index.ts'
import {
  banMember,
  broadcast,
  DeadlineExceeded,
  groupMembers,
  hostPeerOf,
  join,
  members,
  observeMesh,
  openPool,
  residentRootOf,
  rotateSecret,
  runHostPeer,
  runResidentRoot,
  service,
  unbanMember,
  watchMembers,
} from '../index.ts'
import { ACTOR_OPTIONS, type ActorOptions, actorSpec, nurserySettings } from '../nursery/nursery-options.ts'
import { readOptions } from '../node/input/read-options.ts'
import { openTestMesh } from '../testing/index.ts'
import { expectNothingLeft } from './support/expect-nothing-left.ts'
import { film, hi, rest } from './testing/fixtures/film.ts'

expectNothingLeft()

const HOUR_MS = 3_600_000

test('each deprecated type is the type that has replaced it', () => {
  expectTypeOf<greenroom.Membership>().toEqualTypeOf<greenroom.GroupMembership>()
  expectTypeOf<greenroom.Office>().toEqualTypeOf<greenroom.Leadership>()
  expectTypeOf<greenroom.ReignSnapshot>().toEqualTypeOf<greenroom.LeadershipSnapshot>()
  expectTypeOf<greenroom.Act>().toEqualTypeOf<greenroom.OperatorAction>()
  expectTypeOf<greenroom.Actant>().toEqualTypeOf<greenroom.Operator>()
  expectTypeOf<greenroom.ActorFact>().toEqualTypeOf<greenroom.ActorEventData>()
  expectTypeOf<greenroom.ActOutcome>().toEqualTypeOf<greenroom.ActionOutcome>()
  expectTypeOf<greenroom.Silence>().toEqualTypeOf<greenroom.UnresponsiveActor>()
  expectTypeOf<greenroom.Step>().toEqualTypeOf<greenroom.ShutdownStep>()
  expectTypeOf<greenroom.Restarted>().toEqualTypeOf<greenroom.RestartRecord>()
  expectTypeOf<greenroom.LastRestart>().toEqualTypeOf<greenroom.RestartRecord>()
  expectTypeOf<greenroom.Wait>().toEqualTypeOf<greenroom.PendingWait>()
  expectTypeOf<greenroom.Restart>().toEqualTypeOf<greenroom.RestartPolicy>()
  expectTypeOf<greenroom.HostChoice>().toEqualTypeOf<greenroom.PlacementTarget>()
  expectTypeOf<greenroom.HostPeer>().toEqualTypeOf<greenroom.ResidentRoot>()
  expectTypeOf<greenroom.PatternFigures>().toEqualTypeOf<greenroom.PatternStats>()
  expectTypeOf<greenroom.PoolFigures>().toEqualTypeOf<greenroom.PoolStats>()
  expectTypeOf<greenroom.ServiceFigures>().toEqualTypeOf<greenroom.ServiceStats>()
  expectTypeOf<greenroom.TopicFigures>().toEqualTypeOf<greenroom.TopicStats>()
})

test('a deprecated result type takes both a result and an object without the new fields', () => {
  expectTypeOf<greenroom.Confirmations>().toExtend<greenroom.Telling>()
  expectTypeOf<greenroom.RotateResult>().toExtend<greenroom.RotatedSecret>()
  expectTypeOf<greenroom.RevokeResult>().toExtend<greenroom.RevokedGrants>()
  expectTypeOf({ told: [], untold: [] }).toExtend<greenroom.Telling>()
  expectTypeOf({ told: [], untold: [], epoch: 1, until: 0 }).toExtend<greenroom.RotatedSecret>()
  expectTypeOf({ revoked: [], untold: [] }).toExtend<greenroom.RevokedGrants>()
})

test('join, members, watchMembers and observer.gate work as their new names do', async () => {
  await using mesh = await openTestMesh()
  await mesh.act(async () => {
    using _membership = join('cast')
    expect([...members('cast'), ...groupMembers('cast')].map(({ name }) => name)).toEqual(['test', 'test'])
    await using changes = watchMembers('cast')
    expect((await changes.next()).value).toMatchObject({ type: 'up', actor: { name: 'test' } })
    await using observer = await observeMesh()
    expect(observer.via.name).toBe('test')
  })
})

test('hostPeerOf and runHostPeer are the functions of the resident root', () => {
  expect([hostPeerOf, runHostPeer]).toEqual([residentRootOf, runResidentRoot])
})

test('timeout limits the calls of a portal, a service, a broadcast and a pool', async () => {
  await using mesh = await openTestMesh({ modules: [film], groups: ['cast'] })
  const { portal } = await mesh.startActor('frank', { modules: [film] })
  const late = { code: 'DEADLINE_EXCEEDED', ms: 5 }
  const limit = { timeout: 5 }
  await mesh.act(async () => {
    await expect(portal.with(limit).run(rest, HOUR_MS)).rejects.toMatchObject(late)
    await expect(service('cast', limit).run(rest, HOUR_MS)).rejects.toThrow(DeadlineExceeded)
    await expect(service('cast').with(limit).run(rest, HOUR_MS)).rejects.toThrow(DeadlineExceeded)
    expect(await broadcast({ group: 'cast', ...limit }, rest, HOUR_MS)).toMatchObject([{ reason: late }])
    await openPool({ modules: [film], size: 1, shutdownMs: 5_000 }, async (pool) => {
      await expect(pool.with(limit).run(rest, HOUR_MS)).rejects.toMatchObject(late)
      expect(await Array.fromAsync(pool.mapSettled(rest, [HOUR_MS], limit))).toMatchObject([{ reason: late }])
    })
  })
})

test('the two names of an option are one option, which cannot have two values', async () => {
  await using mesh = await openTestMesh()
  const { portal } = await mesh.startActor('frank', { modules: [film] })
  const hurried = portal.with({ timeoutMs: 1 })
  expect(await hurried.with({ timeout: HOUR_MS }).run(rest, 20)).toBe('rested')
  expect(await hurried.with({ timeout: undefined as never }).run(rest, 20)).toBe('rested')
  expect(await portal.with({ timeout: HOUR_MS, timeoutMs: HOUR_MS }).run(hi)).toBe('Hi my name is frank')
  for (const options of [{ timeoutMs: 1 }, { timeout: 1 }]) {
    const spread = portal.with({ timeout: undefined as never, timeoutMs: undefined as never, ...options })
    await expect(spread.run(rest, HOUR_MS)).rejects.toThrow(DeadlineExceeded)
  }
  expect(() => portal.with({ timeout: 1, timeoutMs: 2 })).toThrow(
    'portal.with got timeoutMs 2 and its deprecated name timeout 1: give only timeoutMs',
  )
  expect(() => portal.with({ timeout: -1 })).toThrow('timeout must be 0 to')
})

test("shutdownMs is an actor's grace period", () => {
  const graceOf = (options: ActorOptions): number =>
    actorSpec('a', readOptions('startActor', options, ACTOR_OPTIONS), nurserySettings({}, 0, undefined), 'process')
      .graceMs
  expect([0, 70, Infinity].map((shutdownMs) => graceOf({ shutdownMs }))).toEqual([0, 70, 2 ** 31 - 1])
})

test('bans, rotations and revocations take why, and keep told and untold in JSON', async () => {
  await using mesh = await openTestMesh({ mesh: 'studio' })
  await mesh.startActor('rita')
  await mesh.startActor('thief')
  const printed = (result: object): unknown => JSON.parse(JSON.stringify(result))
  const rita = { told: expect.arrayContaining(['rita']) as string[], untold: [] }
  await mesh.act(async () => {
    expect(printed(await rotateSecret())).toMatchObject(rita)
    expect(printed(await banMember('thief', { why: 'stolen' }))).toMatchObject({ ...rita, member: { why: 'stolen' } })
    expect(printed(await unbanMember('thief'))).toMatchObject(rita)
  })
})

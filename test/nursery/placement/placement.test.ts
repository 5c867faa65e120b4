import { dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { profiles } from '../../../discovery/records/profile.ts'
import {
  ActorDied,
  BootFailed,
  findActors,
  type Nursery,
  observeMesh,
  openNursery,
  RemoteActorError,
  sleep,
} from '../../../index.ts'
import { describeTree, type MeshEvent } from '../../../observe.ts'
import { lostEndMs, placementTimes } from '../../../nursery/placement/placement-times.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { cutOff, fakeClock, openTestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { within } from '../../support/within.ts'
import { overbook, Overbooked, whereAmI } from '../fixtures/placed.ts'
import { lostAfterMs, modules, swift } from './support/hosts.ts'

expectNothingLeft()

const HOST = { allowSpawn: true }

describe('a placed actor', () => {
  test('can be observed and killed through its owner, like a local child', async () => {
    await using mesh = await openTestMesh()
    await mesh.startActor('alpha', HOST)
    await mesh.act(async () => {
      await openNursery(async (nursery) => {
        const portal = await nursery.startActor('walter', { modules, on: 'alpha' })
        await using observer = await observeMesh()
        const events: MeshEvent[] = []
        const reading = (async () => {
          for await (const event of observer.events({ recent: 100, actors: ['walter'] })) {
            events.push(event)
            if (events.filter(({ type }) => type === 'spawned').length === 2) return
          }
        })()
        await portal.invoke('placed#whereAmI')
        const { trees } = await observer.trees()
        const walter = trees.find(({ name }) => name === 'test')?.nurseries[0]?.children[0]
        const placed = { name: 'walter', hostingRoot: { name: 'alpha' } }
        expect(walter).toMatchObject({ ...placed, actor: { id: portal.id } })
        expect(walter).not.toHaveProperty('host')
        expect((await describeTree()).nurseries[0]?.children).toMatchObject([placed])
        expect(nursery.report.children).toMatchObject([placed])
        await eventually('the call by hand was told', () => events.some(({ type }) => type === 'act'))
        const member = await eventually('its record has arrived', async () =>
          (await observer.members()).find(({ id }) => id === portal.id),
        )
        await observer.kill(member!, { reason: 'to see it come back' })
        await within('its restart', reading)
        expect(events.find(({ type }) => type === 'restarting')).toMatchObject({
          why: expect.stringContaining('to see it come back') as string,
          actor: { name: 'test' },
        })
        nursery.cancel()
      }, swift)
    })
  })

  test('returns values, and errors with their class and stack, also from a main task', async () => {
    await using mesh = await openTestMesh()
    await mesh.startActor('alpha', HOST)
    await mesh.act(async () => {
      await openNursery(async (nursery) => {
        const one = await nursery.runInActor({ name: 'once', on: 'alpha' }, whereAmI)
        expect((await one.result()).name).toBe('once')
        const portal = await nursery.startActor('walter', { modules, on: { where: {}, name: 'alpha' } })
        const error = (await failureOf(portal.run(overbook, 12))) as RemoteActorError
        expect(error).toBeInstanceOf(RemoteActorError)
        expect(error.origin.name).toBe('walter')
        expect(error.cause).toBeInstanceOf(Overbooked)
        expect(error.cause).toMatchObject({ seats: 12, message: 'too many tickets' })
        expect(error.remoteStack).toContain('placed.ts')
        nursery.cancel()
      })
    })
  })
})

describe('a host', () => {
  test('needs allowSpawn, and an error lists the requested and the available hosts', async () => {
    await using mesh = await openTestMesh()
    await mesh.startActor('closed')
    await mesh.startActor('open', { ...HOST, tags: ['disk'] })
    await mesh.act(async () => {
      await openNursery(async (nursery) => {
        const refused = async (on: Parameters<typeof nursery.startActor>[1]): Promise<string> => {
          const error = await failureOf(nursery.startActor('walter', { modules, ...on }))
          expect(error).toBeInstanceOf(BootFailed)
          return (error as Error).message
        }
        expect(await refused({ on: 'closed' })).toMatch(/closed \(\w+\) is up, but is no hosting root: .*--allow-spawn/)
        expect(await refused({ on: 'opne' })).toMatch(/no hosting root named 'opne' among .*: open \(\w+\) \[disk\]/)
        expect(await refused({ on: { where: { tags: ['gpu'] } } })).toMatch(/no hosting root where .*gpu.* open/)
        // oxlint-disable-next-line typescript/no-explicit-any
        await expect(nursery.startActor('walter', { on: 7 as any })).rejects.toThrow(
          'on must be the name of a hosting root',
        )
        await expect(nursery.startActor('walter', { on: 'open', startMethod: 'thread' })).rejects.toThrow(
          'on another host is always a process',
        )
        await expect(nursery.startActor('walter', { modules: ['./a.js'] })).rejects.toThrow(
          'pass the module returned by expose()',
        )
        nursery.cancel()
      })
    })
  })

  test('resolves modules by package or within its directory, and an error lists where it looked', async () => {
    await using mesh = await openTestMesh()
    const directory = dirname(fileURLToPath(new URL('../fixtures/placed.ts', import.meta.url)))
    await mesh.startActor('alpha', { allowSpawn: { directory } })
    await mesh.act(async () => {
      await openNursery(async (nursery) => {
        const names = ['./placed.ts', 'greenroom/test/nursery/fixtures/placed.ts']
        for (const name of names) {
          const portal = await nursery.startActor('walter', { modules: [name], on: 'alpha' })
          expect(await portal.call('placed#whereAmI')).toMatchObject({ name: 'walter' })
        }
        const error = await failureOf(nursery.startActor('walter', { modules: ['nobody/there.js'], on: 'alpha' }))
        expect((error as Error).message).toMatch(
          /alpha.*module 'nobody\/there.js' was not found: looked for .*fixtures\/node_modules\/nobody\/there\.js/,
        )
        for (const name of ['../escape.js', '/etc/passwd', 'file:///etc/passwd', 'a/../../b.js'])
          await expect(nursery.startActor('walter', { modules: [name], on: 'alpha' })).rejects.toThrow(
            'by package and path',
          )
        nursery.cancel()
      })
    })
  })

  test('that lacks a module is skipped, and an error has the answer of each host', async () => {
    await using mesh = await openTestMesh()
    const directory = dirname(fileURLToPath(new URL('../fixtures/placed.ts', import.meta.url)))
    const fresh = await mesh.startActor('fresh', { allowSpawn: { directory } })
    await mesh.startActor('stale', HOST)
    await mesh.act(async () => {
      await openNursery(async (nursery) => {
        const on = ['fresh', 'stale']
        for (const name of ['one', 'two']) await nursery.startActor(name, { modules: ['./placed.ts'], on })
        expect(nursery.report.children.map(({ hostingRoot }) => hostingRoot?.id)).toEqual([fresh.id, fresh.id])
        await expect(nursery.startActor('three', { modules: ['./nowhere.ts'], on })).rejects.toThrow(
          /stale.*was not found.*fresh.*was not found/,
        )
        nursery.cancel()
      })
    })
  })

  // Security: Fill a hosting root with actors
  test('limits its actors per owner, and the next host takes the excess', async () => {
    await using mesh = await openTestMesh()
    const small = await mesh.startActor('small', { allowSpawn: { maxActors: 3, maxActorsPerPeer: 1 } })
    await mesh.act(async () => {
      await openNursery(async (nursery) => {
        await nursery.startActor('first', { modules, on: 'small' })
        await expect(nursery.startActor('second', { modules, on: small.portal })).rejects.toThrow(
          'already hosts 1 actors for this owner',
        )
        nursery.cancel()
      })
      const large = await mesh.startActor('large', HOST)
      await openNursery(async (nursery) => {
        for (const name of ['one', 'two', 'three'])
          await nursery.startActor(name, { modules, on: ['small', { id: large.id }] })
        expect(new Set(nursery.report.children.map(({ hostingRoot }) => hostingRoot?.id))).toEqual(
          new Set([small.id, large.id]),
        )
        nursery.cancel()
      })
    })
  })
})

describe('the lease of a placement', () => {
  test('outlasts short losses of the connection', async () => {
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    const alpha = await mesh.startActor('alpha', HOST)
    await mesh.act(async () => {
      await openNursery(async (nursery) => {
        const portal = await nursery.startActor('walter', { modules, on: 'alpha' })
        const { id } = await portal.run(whereAmI)
        for (let i = 0; i < 3; i++) {
          currentRuntime().network.drop(alpha.id, new Error('the test pulls the plug'), 200)
          // The host is refused for 200 ms of real time.
          await eventually('it is connected again', () => currentRuntime().network.isConnected(alpha.id))
          await clock.advance(lostAfterMs + 1_000)
          expect((await portal.run(whereAmI)).id).toBe(id)
        }
        nursery.cancel()
      })
    })
  })

  test('outlasts a shorter partition, although the mesh declares the owner dead', async () => {
    const leaseMs = placementTimes(profiles.wan).lostAfterMs
    using clock = fakeClock({ mesh: true })
    // Reconnecting takes real time, for which this profile leaves room.
    await using mesh = await openTestMesh({ profile: 'wan' })
    const alpha = await mesh.startActor('alpha', HOST)
    await mesh.act(async () => {
      const owner = currentRuntime().self
      await openNursery(async (nursery) => {
        const portal = await nursery.startActor('walter', { modules, on: 'alpha' })
        const { id } = await portal.run(whereAmI)
        {
          using _partition = cutOff(alpha)
          const isDead = () => alpha.act(() => findActors(owner.name).length === 0)
          await advanceUntil(clock, 'the owner counts as dead', isDead, leaseMs)
          await alpha.act(() => currentRuntime().network.drop(owner.id, new Error('the test pulls the plug'), 0))
        }
        await eventually('it is connected again', () => currentRuntime().network.isConnected(alpha.id))
        await clock.advance(leaseMs)
        expect((await portal.run(whereAmI)).id).toBe(id)
        nursery.cancel()
      })
    })
  })

  test('expires in a partition: the host stops the actor first, and then its owner gets ActorDied', async () => {
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    const alpha = await mesh.startActor('alpha', HOST)
    const started = Promise.withResolvers<unknown>()
    const own = async (nursery: Nursery): Promise<void> => {
      started.resolve(await nursery.startActor('walter', { modules, on: 'alpha' }))
      await sleep(600_000)
    }
    const failure = failureOf(mesh.act(() => openNursery(own)))
    await started.promise
    using _partition = cutOff(alpha)
    const limitMs = lostAfterMs + 1_000
    const stoppedMs = await advanceUntil(
      clock,
      'the host stops it',
      () => alpha.act(() => findActors('walter').length === 0),
      limitMs,
    )
    expect(stoppedMs).toBeGreaterThan(1_000)
    expect(await advanceUntil(clock, 'the owner gives up', failure, lostEndMs(1_000) + 1_000)).toBeGreaterThan(0)
    expect(await failure).toBeInstanceOf(ActorDied)
    expect(await failure).toHaveProperty(
      'message',
      expect.stringContaining(`nothing was received from its hosting root alpha for ${lostAfterMs} ms`),
    )
  })
})

import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { observeMesh, type Portal, RemoteActorError, waitForActor } from '../../../index.ts'
import { knownMeshes } from '../../../admin.ts'
import type { MemberSnapshot, MeshObserver } from '../../../observe.ts'
import { MAX_OBSERVERS } from '../../../nursery/events/observation.ts'
import { MAX_BUILTIN_CALLS } from '../../../rpc/functions/builtins.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { failureOf } from '../../support/failure-of.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { hello, observed } from '../../nursery/fixtures/observed.ts'

let mesh: TestMesh
let ritasRoot: TestActor
let observer: MeshObserver

useRuntimeDir()

beforeAll(async () => {
  mesh = await openTestMesh({ mesh: 'observed' })
  ritasRoot = await mesh.startActor('rita', { modules: [observed] })
  observer = await mesh.act(() => observeMesh({ mesh: 'observed', name: 'a test' }))
})
afterAll(async () => {
  await observer?.leave()
  await mesh?.[Symbol.asyncDispose]()
})

async function member(name: string): Promise<MemberSnapshot> {
  return (await observer.members()).find((one) => one.name === name)!
}

describe('an observer from outside', () => {
  // Security: Cancel, kill or call under a false name
  test('is marked as an observer under a borrowed name, and a member is recorded under its signed name', async () => {
    const mallory = await mesh.startActor('mallory')
    const rita = await member('rita')
    await ritasRoot.act(() => waitForActor('mallory'))
    const request = { events: true, level: 'silent', below: false, recent: 0 }
    await using events = observer.portal(rita).stream('greenroom#observe', request)
    await events.next()
    const callAsRita = async (portal: Portal): Promise<unknown> => {
      await portal.call('greenroom#call', 'observed#hello', 'rita')
      return (await events.next()).value
    }
    expect(await callAsRita(observer.portal(rita))).toMatchObject([
      { event: { by: { id: observer.self.id, observer: true } } },
    ])
    expect(await mallory.act(async () => await callAsRita(await waitForActor('rita')))).toMatchObject([
      { event: { by: { id: mallory.id, name: 'mallory', observer: false } } },
    ])
  })

  // Security: Block other observers
  test('is refused streams beyond the limit, while the actor still serves calls and other observers', async () => {
    const root = await member('rita')
    const request = { events: true, level: 'trace', below: true, recent: 0, discovery: true }
    const portal = observer.portal(root)
    const streams = Array.from({ length: MAX_OBSERVERS + MAX_BUILTIN_CALLS }, () =>
      portal.stream('greenroom#observe', request),
    )
    const firsts = await Promise.allSettled(streams.map(async (stream) => await stream.next()))
    await mesh.act(async () => {
      await using other = (await waitForActor('rita')).stream('greenroom#observe', request)
      expect((await other.next()).done).toBe(false)
    })
    await Promise.all(streams.map(async (stream) => await stream.return().catch(() => {})))
    const reasons = firsts.flatMap((first) => (first.status === 'rejected' ? [first.reason as unknown] : []))
    expect(reasons.length).toBeGreaterThanOrEqual(MAX_BUILTIN_CALLS)
    expect(reasons).toEqual(
      reasons.map(() =>
        expect.objectContaining({ cause: expect.objectContaining({ code: 'LIMIT_EXCEEDED' }) as unknown }),
      ),
    )
    expect(await portal.run(hello)).toBe('hello from rita')
  })

  test.each([
    ['tree', [-1]],
    ['tree', ['soon']],
    ['vitals', [1e9]],
    ['look', [{ limit: -1 }]],
    ['look', [{ after: 5 }]],
    ['setLogLevel', ['loud']],
    ['setLogLevel', ['info', -5]],
    ['endChild', [5, true]],
    ['endChild', ['nobody', true]],
    ['witness', ['nonsense']],
    [
      'witness',
      [
        {
          at: 1,
          seq: 1,
          type: 'act',
          act: 'kill',
          actor: { name: 'frank', id: 'frank' },
          by: { name: 'rita', id: 'rita' },
          target: { name: 'frank', id: 'frank' },
        },
      ],
    ],
    ['call', [5]],
    ['observe', [{ events: true }]],
    ['observe', [{ events: true, below: true, level: 'info', recent: 1e9 }]],
    ['observe', [{ events: true, below: true, level: 'info', recent: 0, actors: Array.from({ length: 65 }, String) }]],
  ] as const)('gets an error for %s with the invalid arguments %j', async (name, args) => {
    const portal = observer.portal(await member('rita'))
    const asked =
      name === 'observe'
        ? portal.stream(`greenroom#${name}`, ...args).next()
        : portal.call(`greenroom#${name}`, ...args)
    const failure = await failureOf(asked)
    expect(failure).toBeInstanceOf(RemoteActorError)
    expect((failure as RemoteActorError).cause).toMatchObject({
      code: expect.stringMatching(/^(INVALID_ARGUMENT|NO_CHILD)$/) as string,
    })
  })

  test('fails promptly for an unknown mesh, and does not found it', async () => {
    const asked = performance.now()
    expect(await failureOf(observeMesh({ mesh: 'nobody-here' }))).toMatchObject({ code: 'MESH_UNREACHABLE' })
    expect(performance.now() - asked).toBeLessThan(deadline(2_000))
    expect((await knownMeshes()).map(({ name }) => name)).not.toContain('nobody-here')
  })
})

import { expect, test } from 'vitest'
import { issueGrant } from '../../../admin.ts'
import { mapConcurrent, sharded } from '../../../index.ts'
import { MAX_CLOSED_KEY_BYTES, MAX_OPEN_KEYS } from '../../../patterns/keys/owner/served-kind.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { deadline } from '../../support/headroom.ts'
import { add, captureLogs, declareCounters, KEYS, look, statsOf, untilShared } from './support/counters.ts'

expectNothingLeft()

const touch = () => {}

test(
  'an owner refuses a key beyond its open ones, but takes any number in a move',
  { timeout: deadline(90_000) },
  async () => {
    const many = sharded(import.meta, 'many', { touch }, { open: () => 0, close: () => undefined, idleMs: Infinity })
    await using mesh = await openTestMesh({ profile: 'wan' })
    const a = await mesh.startActor('a', { modules: [many], drainMs: deadline(60_000) })
    const open = (keys: string[]) =>
      mesh.act(() => Array.fromAsync(mapConcurrent(keys, (key) => many.get(key).run(touch), { concurrency: 500 })))
    await open(Array.from({ length: MAX_OPEN_KEYS }, (_, number) => `${number}`))
    expect(await failureOf(open(['more']))).toMatchObject({ code: 'LIMIT_EXCEEDED', limit: 'MAX_OPEN_KEYS' })
    await open(['7'])
    const b = await mesh.startActor('b', { modules: [many] })
    await eventually('b has a share', async () => (await statsOf(a)).openKeys < 0.7 * MAX_OPEN_KEYS, 30_000)
    await open(KEYS)
    await a.leave()
    expect(await statsOf(b)).toMatchObject({ openKeys: MAX_OPEN_KEYS + KEYS.length, losses: 0 })
  },
)

test('an owner refuses a new key beyond the bytes of its closed ones, and evicts none', async () => {
  const state = new Uint8Array(MAX_CLOSED_KEY_BYTES / 8)
  const size = (bytes: number) => bytes
  const large = sharded(
    import.meta,
    'large',
    { size },
    { open: (_key, handed) => handed?.length ?? 0, close: () => state, idleMs: 1 },
  )
  await using mesh = await openTestMesh({ modules: [large], profile: 'wan' })
  await mesh.act(() => Promise.all(KEYS.slice(0, 8).map((key) => large.get(key).run(size))))
  await eventually('all have closed', async () => (await statsOf(mesh)).closedKeys === 8)
  expect(await failureOf(mesh.act(() => large.get('more').run(size)))).toMatchObject({ limit: 'MAX_CLOSED_KEY_BYTES' })
  expect(await mesh.act(() => large.get(KEYS[0]!).run(size))).toBe(state.length)
})

test('a state that is larger than the value of a call moves too', async () => {
  const size = (bytes: number) => bytes
  const close = () => new Uint8Array(80e6)
  const huge = sharded(import.meta, 'huge', { size }, { open: (_key, handed) => handed?.length ?? 0, close })
  await using mesh = await openTestMesh({ profile: 'wan' })
  const a = await mesh.startActor('a', { modules: [huge], drainMs: deadline(10_000) })
  await mesh.act(() => huge.get('one').run(size))
  await mesh.startActor('b', { modules: [huge] })
  await a.leave()
  expect(await mesh.act(() => huge.get('one').run(size))).toBe(80e6)
})

test('under grants, a right covers every key, and an owner gets state only with the right to the whole kind', async () => {
  const lines = captureLogs()
  const { counters, witness } = declareCounters()
  await using mesh = await openTestMesh({ mesh: 'granted', profile: 'lan' })
  const a = await mesh.startActor('a', { modules: [counters], grants: 'required' })
  const caller = await mesh.startActor('caller')
  const addAll = () => caller.act(() => Promise.all(KEYS.map((key) => counters.get(key).run(add))))
  expect(await failureOf(addAll())).toMatchObject({ cause: { code: 'NOT_GRANTED', right: `call ${witness.name}#add` } })
  await a.act(() => issueGrant({ to: caller.id, can: `call ${witness.name}#add` }))
  await eventually('the grant has arrived', () => caller.act(() => counters.get('one').run(add)))
  await addAll()
  expect(await failureOf(caller.act(() => counters.get('one').run(look)))).toMatchObject({
    cause: { code: 'NOT_GRANTED' },
  })

  const b = await mesh.startActor('b', { modules: [counters] })
  await eventually('b names the missing right', () => lines.some((line) => /ERROR.*cannot share.*#\*/s.test(line)))
  expect((await statsOf(a)).shards).toBe(128)
  await a.act(() => issueGrant({ to: b.id, can: `call ${witness.name}#*` }))
  await untilShared(a, b)
  expect(await addAll()).toEqual(KEYS.map(() => 2))
})

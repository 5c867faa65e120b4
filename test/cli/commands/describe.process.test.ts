import { expect, test } from 'vitest'
import type { ActorDescription } from '../../../cli/kit/mesh/read-actor.ts'
import { expose, joinMesh, openNursery, openPool } from '../../../index.ts'
import { MAX_ERROR_TEXT, MAX_RECENT_ERRORS, RecentErrors } from '../../../rpc/stats/recent-errors.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { troupe } from '../fixtures/troupe.ts'
import { greenroom } from '../support/greenroom.ts'
import { json, mesh, patiently } from '../support/shown.ts'

useRuntimeDir()
expectNothingLeft()

const ACTOR = { modules: [troupe], startMethod: 'thread' } as const
const ROOT = { mesh: 'shown', name: 'opera', logLevel: 'silent' } as const
const isKnown = async (name: string) =>
  await eventually(`${name} is known`, async () => (await json<unknown[]>('actors', '-w', `name=${name}`)).length > 0)

test("describe shows each function's latest errors as text, counted and bounded", async () => {
  await using _ = await joinMesh(ROOT)
  await openNursery(async (nursery) => {
    const lion = await nursery.startActor('lion', ACTOR)
    await isKnown('lion')
    const errors = async () => (await json<ActorDescription>('describe', 'lion', ...patiently)).errors!
    expect(await errors()).toEqual({ recent: [], missing: null })

    const began = Date.now()
    const texts = [...Array.from({ length: 50 }, (_one, i) => `order ${i}`), 'x'.repeat(2_000_000), 'no\u001B[2J']
    for (const why of [...texts, 'no\u001B[2J']) await lion.call('troupe#fail', why).catch(() => {})
    await lion
      .with({ timeoutMs: 50 })
      .call('troupe#dawdle')
      .catch(() => {})
    const { recent } = await errors()
    expect(recent).toHaveLength(MAX_RECENT_ERRORS)
    expect(recent[0]).toMatchObject({ functionId: 'troupe#fail', count: 2, caller: { name: 'opera' } })
    expect(recent[0]!.at).toBeGreaterThanOrEqual(began)
    expect(recent.slice(1, 3).map(({ text }) => text.length)).toEqual([MAX_ERROR_TEXT, 'RangeError: order 49'.length])

    await greenroom('call', 'lion', 'troupe#fail', '"by hand"', ...mesh)
    const { stdout } = await greenroom('describe', 'lion', ...patiently, ...mesh)
    expect(stdout).toMatch(/ 1 +RangeError: by hand\n.* troupe#fail +opera \(\w+\) +2 +RangeError: no\\x1b\[2J/)
    nursery.cancel()
  })
})

test('describe, tree and ping take a name for all of its replicas', async () => {
  await using _ = await joinMesh(ROOT)
  await openNursery(async (nursery) => {
    const lions = [await nursery.startActor('lion', ACTOR), await nursery.startActor('lion', ACTOR)]
    await eventually('both are known', async () => (await json<unknown[]>('actors', '-w', 'name=lion')).length === 2)
    const both = lions.map(({ id }) => ({ id }))
    expect(await json('describe', 'lion', ...patiently)).toMatchObject(both)
    expect(await json('describe', lions[1]!.id, ...patiently)).toMatchObject(both[1]!)
    const { stdout } = await greenroom('describe', 'lion', ...patiently, ...mesh)
    expect(stdout.match(/^lion .*/gm)).toEqual(lions.map(({ id }, i) => `lion (${id.slice(-8)}), ${i + 1} of 2`))
    expect(await json('tree', 'lion', ...patiently)).toMatchObject({ trees: [{}, {}], silent: [] })
    expect(await json('ping', 'lion', '-n', '1', ...patiently)).toMatchObject(both)
    expect(await greenroom('kill', 'lion', ...mesh)).toMatchObject({ code: 4 })
    nursery.cancel()
  })
})

test('events takes the id suffix of an actor that has ended', async () => {
  await using _ = await joinMesh(ROOT)
  const id = await openNursery(async (nursery) => {
    const lion = await nursery.startActor('lion', ACTOR)
    nursery.cancel()
    return lion.id
  })
  await eventually('it is gone', async () => (await json<unknown[]>('actors')).length === 1)
  expect((await greenroom('events', id!.slice(-4), ...patiently, ...mesh)).stdout).toMatch(/lion \(\w+\) was cancelled/)
})

test('call shows the causes of an error, and the fields of a thrown object', async () => {
  const failing = expose(
    import.meta,
    {
      caused: () => Promise.reject(new Error('fetch failed', { cause: new RangeError('refused') })),
      plain: () => Promise.reject({ code: 42 }),
    },
    'failing',
  )
  await using _ = await joinMesh({ ...ROOT, modules: [failing] })
  expect((await greenroom('call', 'opera', 'failing#caused', ...mesh)).stderr).toMatch(
    /raised Error: fetch failed; caused by RangeError: refused$/,
  )
  expect((await greenroom('call', 'opera', 'failing#plain', ...mesh)).stderr).toMatch(/raised \{"code":42\}$/)
})

test('a kept error names its causes, and any thrown value has a text', () => {
  const loop = new Error('again')
  loop.cause = loop
  const errors = new RecentErrors()
  const thrown = [
    new Error('fetch failed', { cause: new RangeError('refused') }),
    { code: 42 },
    loop,
    { big: 1n },
    undefined,
  ]
  for (const error of thrown) errors.add(error, 'caller')
  expect(errors.read().map(({ text }) => text)).toEqual([
    'Error: fetch failed; caused by RangeError: refused',
    '{"code":42}',
    'Error: again',
    '{"big":"1n"}',
    'undefined',
  ])
})

test("logs shows what an actor with stdio 'log' has printed, by its name or id", async () => {
  await using _ = await joinMesh(ROOT)
  await openNursery(async (nursery) => {
    const lion = await nursery.startActor('lion', { ...ACTOR, stdio: 'log' })
    await nursery.startActor('clown', ACTOR)
    await Promise.all([isKnown('lion'), isKnown('clown'), lion.call('troupe#shout', 'roar')])
    for (const given of ['lion', lion.id])
      await eventually('the line is kept', async () =>
        /INFO +lion \(\w+\) stdout: roar/.test((await greenroom('logs', given, ...mesh)).stdout),
      )
    expect(await greenroom('logs', 'clown', ...mesh)).toMatchObject({
      stdout: '',
      stderr: expect.stringContaining("stdio: 'log'"),
    })
    nursery.cancel()
  })
})

test('tree shows a pool by its name, with its workers below it', async () => {
  await using _ = await joinMesh(ROOT)
  await openPool({ ...ACTOR, name: 'chorus', size: 2 }, async () => {
    const { stdout } = await greenroom('tree', ...patiently, ...mesh)
    expect(stdout.match(/(?:pool|nursery|actor) \S+/g)).toEqual(['pool chorus', 'actor chorus', 'actor chorus'])
  })
})

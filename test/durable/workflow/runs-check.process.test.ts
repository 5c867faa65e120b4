import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { command } from '../../deploy/support.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { ChangingShop } from './changing-shop.ts'
import { declare, range, serve, until } from './support.ts'

const folder = useRuntimeDir()

/** A store with waiting runs of `order`, and a live replica. */
async function withOpenRuns(count = 3, wait = 'approval') {
  const database = join(folder.path, 'shop.db')
  const store = `sqlite:${database}`
  const order = declare('order', async (flow) => [await flow.step('charge', () => {}), await flow.receive(wait)])
  const { act, mesh } = await serve([order], { store })
  const runs = range(count).map((at) => order.get(`${at + 1}`))
  await act(() => Promise.all(runs.map((run) => run.start())))
  for (const run of runs) await act(() => until(run, 'waiting'))
  const check = async (code: number, ...args: string[]) => {
    const { stdout, stderr } = await command(code, 'runs', 'check', '--store', store, '--json', ...args)
    const rows = JSON.parse(`[${stdout.split('\n').join()}]`) as unknown[]
    return { rows, error: code === 0 ? undefined : (JSON.parse(stderr) as { error: unknown }).error }
  }
  return { shop: new ChangingShop(folder.path), check, mesh, database, store }
}

test('runs check replays with a main program and no replica, and neither starts it nor writes', async () => {
  const { shop, check, mesh, database, store } = await withOpenRuns()
  await mesh[Symbol.asyncDispose]()
  const before = readFileSync(database)
  const { rows } = await check(0, shop.write({ order: ['charge'], fresh: [] }, { main: 'run', options: { store } }))
  expect(rows).toMatchObject([
    { workflow: 'fresh', verdict: 'fits', open: 0, replayed: 0 },
    { workflow: 'order', verdict: 'fits', open: 3, replayed: 3 },
  ])
  expect(shop.effects()).toEqual([])
  expect(readFileSync(database).equals(before)).toBe(true)
})

test('runs check fails on a misfit and says what to declare, and lets no server listen', async () => {
  const { shop, check } = await withOpenRuns()
  expect(await check(1, shop.write({ order: ['fraud', 'charge'] }, { main: 'listen' }))).toMatchObject({
    rows: [{ verdict: 'misfit', misfits: 3, problems: [{ key: expect.any(String) }] }],
    error: { code: 'RUNS_DO_NOT_FIT', message: expect.stringContaining("added: { 'fraud'") },
  })
  expect(shop.effects()).toEqual([])
})

test('runs check reads every open run, also past a page of the store', async () => {
  const { shop, check } = await withOpenRuns(1_010)
  expect((await check(0, shop.write({ order: ['charge'] }))).rows).toMatchObject([{ replayed: 1_010, warnings: [] }])
})

test('runs check warns of a wait that is removed and added in one place, and not of one that is only removed', async () => {
  const { shop, check } = await withOpenRuns(3, 'ok')
  const rowsWith = async (added: Record<string, null>, ...steps: string[]) =>
    (await check(0, shop.write({ order: ['charge', ...steps] }, { changes: { added, removed: ['ok'] } }))).rows
  expect(await rowsWith({ approval: null })).toMatchObject([
    { verdict: 'fits', warnings: [{ warning: expect.stringContaining("renamed: { 'ok': 'approval' }") }] },
  ])
  expect(await rowsWith({ sleep: null }, 'sleep')).toMatchObject([{ warnings: [{}] }])
  expect(await rowsWith({ remind: null, approval: null }, 'remind')).toMatchObject([{ warnings: [{}] }])
  expect(await rowsWith({})).toMatchObject([{ warnings: [] }])
})

test('runs check fails if the program lacks a workflow with open runs, unless --except names it', async () => {
  const { shop, check } = await withOpenRuns()
  const file = shop.write({ purchase: ['charge'] }, { main: 'joinMesh' })
  expect(await check(1, file)).toMatchObject({
    rows: [{ workflow: 'order', verdict: 'missing', open: 3 }, { workflow: 'purchase' }],
    error: { code: 'RUNS_DO_NOT_FIT', message: expect.stringContaining('--except order') },
  })
  expect((await check(0, file, '--except', 'order')).rows).toMatchObject([{ workflow: 'purchase' }])
})

test('runs check passes no program that is missing, exits, never loads, or has a greenroom below the floor', async () => {
  const { shop, check } = await withOpenRuns()
  expect((await check(2, shop.file)).error).toMatchObject({ code: 'NO_PROGRAM' })
  writeFileSync(shop.file, "console.error('no API_KEY'); process.exit(0)")
  expect((await check(1, shop.file)).error).toMatchObject({
    code: 'PROGRAM_FAILED',
    message: expect.stringContaining('no API_KEY'),
  })
  writeFileSync(shop.file, 'for (;;);')
  expect((await check(6, shop.file, '--timeout', '300ms')).error).toMatchObject({ code: 'DEADLINE_EXCEEDED' })

  const old = join(folder.path, 'old')
  mkdirSync(join(old, 'node_modules/greenroom'), { recursive: true })
  writeFileSync(join(old, 'node_modules/greenroom/package.json'), '{ "version": "0.7.0" }')
  writeFileSync(join(old, 'main.js'), '')
  expect((await check(1, join(old, 'main.js'))).error).toMatchObject({ code: 'RELEASE_TOO_OLD' })
})

import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type ExposedModule, joinMesh } from '../../../index.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { connect, transact } from '../sql/support.ts'
import { declare, range, until } from './support.ts'

const folder = useRuntimeDir()
const runs = (...args: string[]) => greenroom('runs', ...args, '--mesh', 'shop')
const items = async (...args: string[]) =>
  (await runs(...args, '--json')).stdout
    .trim()
    .split('\n')
    .map((line): unknown => JSON.parse(line))
const doctor = async () => (await greenroom('doctor', '--mesh', 'shop')).stdout
const open = (modules: ExposedModule[], store?: string) =>
  joinMesh({ mesh: 'shop', modules, logLevel: 'silent', ...(store && { store }) })

function declareShop() {
  const ship = declare('ship', async (flow, parcel: string) => (await flow.step('send', () => `sent ${parcel}`)).length)
  const order = declare('order', async (flow, _cart: object) => {
    for (const page of range(2)) await flow.step('page', () => ({ page }))
    await flow.call('parcel', ship, 'p\u202E')
    return await flow.receive('approval')
  })
  return { order, ship }
}

test('a tree shows values on request, numbers repeats and folds what is done, with or without a replica', async () => {
  const { order, ship } = declareShop()
  const show = async (...flags: string[]) =>
    (await runs('show', 'order', '17', ...flags)).stdout
      .replaceAll(/ +done .*/g, '')
      .trim()
      .split('\n')
      .slice(1)
  const expected = [
    'order 17',
    "│  arguments: [ { user: 'ada', password: [hidden] } ]",
    "│  result: 'yes'",
    '├─ step page#1',
    '│     result: { page: 0 }',
    '├─ step page#2',
    '│     result: { page: 1 }',
    '├─ nursery parcel',
    '│  └─ ship parcel',
    "│        arguments: [ 'p\\x202e' ]",
    '│        result: 7',
    '└─ receive approval',
    "      signal: 'yes'",
  ]
  {
    await using _ = await open([order, ship])
    await order.get('17').start({ user: 'ada', password: 'hunter2' })
    await order.get('17').signal('approval', 'yes')
    await order.get('17').result()
    expect(await show('--values')).toEqual(expected)
    expect(await show()).toEqual(expected.filter((line) => !line.includes(':')))
    expect((await show('--values', '--all')).join()).toMatch(/step send.*'sent p/)
  }
  expect(await show('--values')).toEqual(expected)
  expect(await runs('show', 'order', '18')).toMatchObject({ code: 4 })
  expect(await runs('ordr')).toMatchObject({ code: 4, stderr: expect.stringContaining('order, ship') })
})

test('open runs that nobody serves show in runs and doctor, beside other replicas, without any, and without a mesh', async () => {
  const absent = declare('absent', () => {})
  const lost = declare('lost', (flow) => flow.call('one', absent))
  const other = declare('other', () => {})
  {
    await using _ = await open([lost])
    expect(await doctor()).not.toContain('no actor serves')
    await lost.get('1').start()
    await until(lost.get('1'), 'waiting')
  }
  for (const modules of [[other], [], undefined]) {
    await using _ = modules && (await open(modules))
    const counts = await items()
    expect(counts).toContainEqual(expect.objectContaining({ workflow: 'lost', waiting: 1, isServed: false }))
    expect(counts).toContainEqual(expect.objectContaining({ workflow: 'absent', queued: 1, isServed: false }))
    expect((await runs()).stderr).toMatch(/'lost'.* 1 open run/)
    expect(await items('--status', 'waiting')).toMatchObject([{ workflow: 'lost', key: '1' }])
    expect(await items('absent')).toMatchObject([{ status: 'queued' }])
    expect((await runs('show', 'lost', '1')).stdout).toMatch(/lost 1 +waiting .*no actor serves/)
    expect((await doctor()).match(/(?<=^problem +runs: .*')\w+(?=')/gm)?.toSorted()).toEqual(['absent', 'lost'])
  }
})

test('stored starts count as queued runs beside the others, however many they are', async () => {
  const job = declare('job', (_flow, _text: string) => {})
  const store = `sqlite:${join(folder.path, 'jobs.db')}`
  {
    await using _ = await open([job], store)
    await job.get('old').start('')
    await job.get('old').result()
    await job.pause()
    await job.get('held').start('')
  }
  expect(await runs()).toMatchObject({ code: 3, stderr: expect.stringContaining('--store') })
  await using _ = await open([], store)
  for (const count of [2, 1_100]) {
    await Promise.all(range(count).map((i) => job.get(`new${i}`).start(`text ${i}`)))
    expect(await items('--store', store)).toMatchObject([
      { queued: count + 1, done: 1, isPaused: true, oldestQueuedMs: expect.any(Number) },
    ])
    expect(await items('job', '--store', store, '--limit', '2000')).toHaveLength(count + 2)
    expect(await items('job', '--store', store, '--prefix', 'ol')).toMatchObject([{ key: 'old', status: 'done' }])
  }
  expect((await runs('show', 'job', 'new1', '--values', '--store', store)).stdout).toMatch(/queued.*\n.*'text 1'/)
})

test('the command says what it leaves out for want of a store', async () => {
  const child = declare('child', (flow) => flow.receive('go'))
  const parent = declare('parent', (flow) => flow.call('one', child))
  const store = `sqlite:${join(folder.path, 'own.db')}`
  {
    await using _ = await open([parent, child], store)
    await parent.get('1').start()
    await until(child.get('1/parent::one#1/one'), 'waiting')
  }
  await using _ = await open([parent], store)
  expect((await runs('show', 'parent', '1', '--values')).stdout).toMatch(/child one .*\n.*no values: .*--store/)
  expect(await runs('--status', 'waiting')).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/'child'.*--store/),
  })
  expect(await items('--status', 'waiting', '--store', store)).toHaveLength(2)
})

test("the starts of an application's transactions show while nobody serves them", async ({ skip }) => {
  skip(whyNoPostgres() !== undefined, whyNoPostgres())
  const job = declare('job', (_flow, _text: string) => {})
  const other = declare('other', (flow) => flow.receive('go'))
  await using postgres = await startPostgres({ fsync: false })
  const store = await postgres.newDatabase()
  vi.stubEnv('GREENROOM_STORE', store)
  onTestFinished(() => void vi.unstubAllEnvs())
  {
    await using _ = await open([other], store)
    const transaction = await connect(store)
    await transaction.query("select greenroom.start('job', i::text) from generate_series(1, 1100) i")
    await transact(transaction, () => job.get('own').with({ transaction }).start('text'))
    await transaction.end()
    await other.get('1').start()
    await until(other.get('1'), 'waiting')
    expect(await items()).toMatchObject([{ isServed: true }, { workflow: 'job', queued: 1_101 }])
  }
  expect(await items()).toMatchObject([{ queued: 1_101 }, { waiting: 1 }])
  expect(await items('--limit', '2', '--prefix', '')).toMatchObject([{ workflow: 'other' }, { key: 'own' }])
  expect((await runs('show', 'job', 'own', '--values')).stdout).toContain("[ 'text' ]")
})

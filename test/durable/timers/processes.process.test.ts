import { existsSync, readFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { pack, toBytes } from '../../../durable/store/format.ts'
import { type Nursery, openNursery, run } from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { newFile, opened, timer, write } from '../store/support.ts'
import { crashSoon, invoices, signLater } from './fixtures/invoices.ts'

expectNothingLeft()

const KEYS = Array.from({ length: 20 }, (_, n) => `key ${n}`)
const modules = [invoices]

async function supervised(body: (nursery: Nursery) => Promise<void>): Promise<void> {
  const use = async (nursery: Nursery) => await body(nursery).then(() => nursery.cancel())
  await run(() => openNursery(use, { strategy: 'one-for-one', maxRestarts: 2 }), {
    store: `sqlite:${newFile()}`,
    logLevel: 'silent',
  })
}

async function signatures(key: string): Promise<string[]> {
  await eventually(`${key} is signed`, async () => (await invoices.get(key).read()).length > 0, 20_000)
  return await invoices.get(key).read()
}

test('a timer that kills its process, or crashes it, uses up its attempts', async () => {
  const file = newFile('attempts')
  await supervised(async (nursery) => {
    await nursery.startActor('replica', { modules, stdio: 'log' })
    await invoices.get('17').run(crashSoon, file)
    expect(await signatures('17')).toEqual(['replica 1'])
  })
  expect(readFileSync(file, 'utf8')).toMatch(/^1 (\S+)\n2 \1\n$/)
})

test('the log line of an interrupted attempt names its function, file and line', async () => {
  const log: string[] = []
  onTestFinished(redirectLogs((line) => log.push(line)))
  const store = `sqlite:${newFile()}`
  const left = { attempts: 1, error: '[running at gone/1 until 1] ', body: toBytes(pack(['crash', []], 'args')) }
  await using tables = await opened(store)
  await tables.commit([write('other/1', { setTimers: [timer('invoice/17', 'timer:crash', left)] })])
  await run(() => signatures('17'), { store, modules, logLevel: 'warn' })
  expect(log.join()).toContain('crash (invoices.ts:7), the timer "crash" of invoice "17", failed in attempt 2 of 2')
})

test.each([
  ['a function', 'old', ''],
  ['a migration', '', 'migrated'],
])('a replica that lacks %s hands its timers over, which uses no attempt', async (_, older, newer) => {
  await supervised(async (nursery) => {
    onTestFinished(() => void vi.unstubAllEnvs())
    vi.stubEnv('INVOICES', newer)
    await nursery.startActor('newer', { modules })
    for (const key of KEYS) await invoices.get(key).run(signLater, 3_600_000)
    vi.stubEnv('INVOICES', older)
    const old = await nursery.startActor('older', { modules })
    for (const key of KEYS) await invoices.get(key).run(signLater, 100)
    for (const key of KEYS) expect(await signatures(key)).toEqual(['newer 1'])
    expect((await readVitals(old)).entities).toMatchObject([{ timersFailed: 0 }])
  })
})

test('work keeps its used attempts while its code is briefly missing', async () => {
  const store = `sqlite:${newFile()}`
  const file = newFile('attempts')
  const failed = { attempts: 2, error: 'Error: declined', body: toBytes(pack(['crash', [file]], 'args')) }
  const toSign = { body: toBytes(pack(['sign', []], 'args')) }
  const setTimers = [
    timer('invoice/recent', 'timer:t', { ...failed, due: Date.now() }),
    timer('invoice/unused', 'timer:t', { ...toSign, due: Date.now() + 1 }),
    timer('invoice/late', 'timer:t', { ...failed, ...toSign, due: Date.now() - 60_000 }),
  ]
  await using tables = await opened(store)
  await tables.commit([write('other/1', { setTimers })])
  const lacksCode = async (key: string) =>
    (await tables.failing(['invoice'])).some(({ path, error }) => path.endsWith(key) && error.startsWith('NotExposed'))
  onTestFinished(() => void vi.unstubAllEnvs())

  const replaceCode = async (nursery: Nursery) => {
    vi.stubEnv('INVOICES', 'old')
    await nursery.startActor('older', { modules })
    await eventually('the others lack code', async () => (await lacksCode('unused')) && (await lacksCode('late')))
    expect(await lacksCode('recent')).toBe(false)
    vi.stubEnv('INVOICES', '')
    await nursery.startActor('newer', { modules })
    expect(await signatures('recent')).toEqual(['newer 1'])
    nursery.cancel()
  }
  await run(() => openNursery(replaceCode), { store, logLevel: 'silent' })
  expect(existsSync(file)).toBe(false)
})

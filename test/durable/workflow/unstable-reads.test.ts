// Reads of the clock and of random values in a workflow's own function.
import { randomUUID } from 'node:crypto'
import { runInThisContext } from 'node:vm'
import { expect, test } from 'vitest'
import type { Flow } from '../../../index.ts'
import { declare, serve, until } from './support.ts'

const CURE = /flow\.now\(\).*flow\.step/
const compiled = (code: string) => runInThisContext(`(${code})`) as (flow: Flow) => unknown

const REFUSED = [
  'async (flow) => { const at = Date.now() }',
  'async (flow, at = new Date()) => {}',
  'async function (flow) { if (Math.random() < 0.5) await flow.step("a", () => {}) }',
  '({ async run(flow) { for (const i of []) { use(performance.now()) } } }).run',
  'flow => flow.step(`collect ${1} ${Temporal.Now.plainDateISO()}`, () => {})',
  'flow => flow.shield(async () => { use(crypto.getRandomValues(bytes)) })',
  'flow => flow.nursery("all", (n) => n.start(randomUUID(), child))',
  'flow => Promise.all(items.map(function (item) { return { id: crypto.randomUUID() } }))',
  'async (flow) => { await (async () => use(process.hrtime.bigint()))() }',
  'async (flow) => {\n const stamp = () => 1\n const id = randomBytes(8)\n}',
  'async (flow) => { try { await flow.step("a", () => 1) } catch (error) { use(Date()) } }',
  'async({step:s})=>{function f(){}let t=+new Date;await s("a",()=>t)}',
  'async e=>{await e.step("a",()=>1),use(new Date)}',
  'async e=>{let t=(0,n.randomUUID)();await e.step("a",()=>t)}',
  'async (flow) => { const late = AbortSignal.timeout(200); if (late.aborted) await flow.step("a", a) }',
  'async (flow) => { const pin = randomInt(1e6) }',
  'async (flow) => { if (days.some((day) => day < Date.now())) await flow.step("a", () => {}) }',
  'async (flow) => { return { r: Math.random() < 0.5 ? await flow.step("a", a) : await flow.step("b", b) } }',
  'async (flow) => { let isLate = false; setTimeout(() => { isLate = true }, 200) }',
]

const ALLOWED = [
  'flow => flow.step("a", () => Date.now())',
  'flow => flow.step("a", Date.now).then(() => flow.step("b", crypto.randomUUID))',
  'async({step:s})=>{await s("a",async function(){return[new Date,Math.random()]}),await s("b",()=>+new Date)}',
  'async (flow) => {\n const stamp = (at = Date.now()) =>\n  Symbol.for(Math.random())\n await flow.step("a", stamp)\n}',
  'async (flow) => { function id(at = new Date()) { return randomUUID() } await flow.step("a", id) }',
  'async (flow) => { const tools = { now() { return +new Date() }, get id() { const id = randomUUID() } } }',
  'async (flow) => { class Row { id = randomUUID(); at = new Date() } await flow.step("a", () => new Row()) }',
  'async (flow) => { const tasks = items.map((item) => () => save(item, Date.now())) }',
  'flow => Promise.all(items.map((item) => limit(() => flow.step("a", () => [1].map(() => Math.random())))))',
  'async (flow) => { use(new Date(flow.now()), Date.parse("2030"), Temporal.Now.timeZoneId(), seeded.randomInt(5)) }',
  'async (flow) => { use("Date.now()", /Math.random()/, `new Date()`) /* Date.now() */ }',
  'async (flow) => { await flow.sleep("jitter", Math.random() * 9); await flow.call("a", child, randomUUID()) }',
  'async (flow) => { console.log(new Date()); flow.show({ at: Date.now() }); return flow.restart(Date.now()) }',
  'async (flow) => { if (await flow.step("a", () => 1)) return { at: new Date() }; return Date.now() }',
  'async (flow) => { const signal = AbortSignal.timeout(200); await flow.step("a", () => signal.aborted) }',
  'async (flow) => { if (options.aborted) await flow.step("a", a) }',
  'async (flow) => { logger.info({ at: Date.now() }); if (isBad) throw new TypeError(`failed at ${new Date()}`) }',
  'async (flow) => { return `done at ${new Date().toISOString()}` }',
  'async (flow) => { const timer = setTimeout(() => console.log("slow"), 200); await new Promise((r) => setTimeout(r, 5)) }',
]

test('a start is refused only if a replay could depend on such a read', async () => {
  const jobs = [...REFUSED, ...ALLOWED].map((code, i) => ({ code, job: declare(`scanned${i}`, compiled(code)) }))
  const refused: string[] = []
  // An actor serves at most 15 kinds.
  for (const some of Map.groupBy(jobs, (_, i) => Math.floor(i / 14)).values()) {
    const { act, mesh } = await serve(some.map(({ job }) => job))
    for (const { code, job } of some)
      await act(() => job.get('1').with({ delayMs: 60_000 }).start()).catch(() => refused.push(code))
    await mesh[Symbol.asyncDispose]()
  }
  expect(refused).toEqual(REFUSED)
})

async function withRandomId(flow: Flow): Promise<string> {
  const id = randomUUID()
  return await flow.step('store', () => id)
}

test('a refused start names the line and the cure, and stores nothing', async () => {
  const job = declare('job', withRandomId)
  const { act } = await serve([job])
  const refusal = { code: 'INVALID_ARGUMENT', message: expect.stringMatching(/line 2.*const id = .*randomUUID/) }
  await expect(act(() => job.get('1').start())).rejects.toMatchObject({ cause: refusal })
  await expect(act(() => job.startMany([['2']]))).rejects.toThrow(CURE)
  expect(await act(() => job.count())).toBe(0)
})

test.each(['a child', 'a step'])('a start by %s runs no catch, and is stuck until the fix', async (way) => {
  let child = declare('child', withRandomId)
  const byStep = async () => {
    await child.get('1').start()
    return await child.get('1').result()
  }
  const job = declare('job', (flow) =>
    (way === 'a child' ? flow.call('a', child) : flow.step('a', byStep, { attempts: 1 })).catch(() => 'caught'),
  )
  const { act, mesh } = await serve([job])
  const old = await mesh.startActor('old', { modules: [child] })
  await act(() => job.get('1').start())
  const problems = async () => await act(() => Array.fromAsync(child.list(), ({ state }) => state.problem))
  await expect.poll(problems).toEqual([expect.stringMatching(CURE)])
  await old.leave()
  child = declare('child', (flow) => flow.step('store', () => 'fixed'))
  await mesh.startActor('new', { modules: [child] })
  expect(await act(() => job.get('1').result())).toBe('fixed')
})

test('a run that has begun goes on under code with such a read, and a second start of it is no error', async () => {
  const before = declare('job', (flow) => flow.receive('go'))
  const { act, mesh, replicas } = await serve([before])
  await act(() => before.get('1').start())
  await act(() => until(before.get('1'), 'waiting'))
  await replicas[0]!.leave()
  const job = declare('job', async (flow) => [await flow.receive('go'), Math.random() < 1])
  await mesh.startActor('new', { modules: [job] })
  expect(await act(() => job.get('1').start())).toBe(false)
  await expect(act(() => job.get('1').with({ replace: true }).start())).rejects.toThrow(CURE)
  await act(() => job.get('1').signal('go', 1))
  expect(await act(() => job.get('1').result())).toEqual([1, true])
})

test("a timestamp as a start's delay throws", () => {
  expect(() =>
    declare('job', () => {})
      .get('1')
      .with({ delayMs: Date.now() + 1_000 }),
  ).toThrow('no timestamp')
})

// Calls, operators, topics, tasks and programs, with one child.
import { execFileSync } from 'node:child_process'
import * as g from '../../index.ts'
import { describeTree } from '../../observe.ts'
import { checked, echo, fail, order, orders, parts, pid, total } from './parts.ts'
import { each, MESH, range, row, SCALE } from './row.ts'

async function* numbers(count: number): AsyncGenerator<number> {
  for (let n = 0; n < count; n++) yield n
}

function addsMeta(key: string): g.Interceptor {
  return (call, next) => {
    call.meta[key] = 'value'
    return next()
  }
}

async function calls(child: g.Portal): Promise<void> {
  const [few, many] = [orders(10 * SCALE), orders(100 * SCALE)]
  await each(5_000, (n) => child.run(echo, order(n)))
  await row('call, 10 rows', () => child.run(total, few), 2_000)
  await row('service call, 10 rows', () => g.service('parts').run(total, few), 2_000)
  await row('call, 100 rows', () => child.run(total, many), 200)
  await row('call with a schema, 100 rows', () => child.run(checked, many), 200)
  await row('call that throws, 1 cause', () => child.run(fail, SCALE).catch(echo), 300)
  await row('200 calls with timeoutMs', () => each(200 * SCALE, () => child.with({ timeoutMs: 9e3 }).run(pid)), 10)
  using added = new DisposableStack()
  for (const n of range(3 * SCALE)) added.use(g.intercept({ send: addsMeta(`key${n}`) }))
  await row('call through 3 interceptors', () => child.run(pid), 2_000)
}

async function operators(): Promise<void> {
  const [items, read] = [5_000 * SCALE, Array.fromAsync.bind(Array)]
  await row('merge, 200 sources of 20', () => read(g.merge(...range(200 * SCALE).map(() => numbers(20)))), 2)
  await row('mapConcurrent, 5,000 items', () => read(g.mapConcurrent(numbers(items), echo, { concurrency: 64 })), 2)
  await row('batch, 5,000 items', () => read(g.batch(numbers(items), { size: 50, ms: 100 })), 2)
  await row('fanOut, 100 items to 200 readers', async () => {
    await using fan = g.fanOut(numbers(100))
    await Promise.all(range(200 * SCALE).map(async () => await read(fan.subscribe({ onLag: 'wait' }))))
  })
}

async function topics(): Promise<void> {
  const count = 500 * SCALE
  const held: g.Subscription<unknown>[] = []
  await row('subscribe to 500 topics', () => each(count, async (n) => held.push(await g.topic(`t${n}`).subscribe())))
  await row('subscribe and close beside them', async (n) => await (await g.topic(`u${n}`).subscribe()).return(), 50)
  await row('publish to each', () => each(count, (n) => g.topic(`t${n}`).publish(n)))
  await row('close them', () => each(count, (n) => held[n]!.return()))
}

async function tasks(): Promise<void> {
  await g.openNursery(async (nursery) => {
    await row('start 1,000 tasks', () => range(1_000 * SCALE).map(() => nursery.start(() => g.sleep(Infinity))))
    await row('describeTree of them', () => describeTree(), 3)
    nursery.cancel()
  })
  let left = 200 * SCALE
  const flaky = (): unknown => left-- > 0 && fail(1)
  const supervisor = { strategy: 'one-for-one', maxRestarts: left, backoff: { firstMs: 0, maxMs: 0 } } as const
  await row('200 restarts of a task', () => g.openNursery((n) => n.start(flaky, { restart: 'transient' }), supervisor))
}

async function besideDaemons(count: number, work: () => Promise<void>): Promise<void> {
  const pids = execFileSync('sh', ['-c', `for n in $(seq ${count}); do sleep 60 >/dev/null 2>&1 & echo $!; done`])
  try {
    await work()
  } finally {
    for (const daemon of String(pids).trim().split('\n')) process.kill(Number(daemon))
  }
}

async function programs(): Promise<void> {
  await besideDaemons(50 * SCALE, () => row('runProcess beside 50 daemons', () => g.runProcess('true'), 20))
  await row('runProcess, 10 at once', () => each(10 * SCALE, () => g.runProcess('sleep', ['0.2'])))
  await row('runProcess, 2 MB of output', () => g.runProcess('head', ['-c', `${2 * SCALE}M`, '/dev/zero']), 2)
  const rows = orders(2_000 * SCALE)
  await g.openPool({ modules: [parts], size: 2 }, async (pool) => {
    await row('pool, 50 queued tasks of 2,000 rows', () => each(50, () => pool.run(total, rows)), 2)
  })
}

await g.run(
  () =>
    g.openNursery(async (nursery) => {
      await calls(await nursery.startActor('child', { modules: [parts], groups: ['parts'] }))
      for (const part of [operators, topics, tasks, programs]) await part()
      nursery.cancel()
    }),
  { ...MESH, logLevel: 'silent' },
)

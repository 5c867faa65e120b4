import { join } from 'node:path'
import { expect, test } from 'vitest'
import { currentActor, type Flow, joinMesh, type Workflow, type WorkflowLimits } from '../../../index.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { declare, hang, range, until } from './support.ts'

const folder = useRuntimeDir()
const runs = (...args: string[]) => greenroom('runs', ...args, '--mesh', 'shop')

function declareShop() {
  const world = { isDown: false, ran: [] as string[] }
  const step = (flow: Flow, name: string) =>
    flow.step(
      name,
      () => {
        if (world.isDown && name === 'mail') throw new Error('no route\u001B[2J')
        world.ran.push(name)
      },
      { attempts: 1 },
    )
  const ship = declare('ship', async (flow, isSlow: boolean) => {
    try {
      if (isSlow) await flow.step('drive', () => hang(() => world.ran.push('aborted')))
    } finally {
      if (isSlow) await flow.shield(() => step(flow, 'return'))
    }
  })
  const order = declare('order', async (flow, parcels: number) => {
    await step(flow, 'charge')
    const approval = await flow.receive('approval')
    await flow.nursery('ship', (nursery) =>
      Promise.all(range(parcels).map((i) => nursery.start(`p${i}`, ship, i === 0))),
    )
    await step(flow, 'mail')
    return approval
  })
  const store = `sqlite:${join(folder.path, 'shop.db')}`
  const open = () =>
    joinMesh({ mesh: 'shop', name: 'shop', store, modules: [order, ship], metrics: ':0', logLevel: 'silent' })
  return { world, order, ship, open, store }
}

test('the command tells of signals that nobody has received, and of a child that nobody serves', async () => {
  const absent = declare('absent', () => {})
  const parent = declare('parent', (flow) => flow.nursery('all', (nursery) => nursery.start('one', absent)))
  await using _ = await joinMesh({ mesh: 'shop', store: 'memory:', modules: [parent], logLevel: 'silent' })
  const isEarly = async () => JSON.parse((await runs('signal', 'parent', '1', 'aproval', '--json')).stdout).isEarly
  await parent.get('10').start()
  expect([await isEarly(), await isEarly()]).toEqual([true, true])
  await parent.get('1').start()
  await until(parent.get('1'), 'waiting')
  expect(await isEarly()).toBeUndefined()
  expect(JSON.parse((await runs('show', 'parent', '1', '--json')).stdout).slice(2)).toMatchObject([
    { workflow: 'absent', status: 'new', error: expect.stringContaining('modules') },
    { type: 'signal', name: 'aproval' },
  ])
})

test('the command prints what a run shows as text, and how many children have ended', async () => {
  const child = declare('child', (flow) => flow.receive('go'))
  const parent = declare('parent', (flow) => {
    flow.show({ phase: 'ship\u001B[2J' })
    return flow.call('one', child)
  })
  await using _ = await joinMesh({ mesh: 'shop', store: 'memory:', modules: [parent, child], logLevel: 'silent' })
  await parent.get('1').start()
  await until(parent.get('1'), 'waiting')
  expect((await runs('show', 'parent', '1')).stdout).toMatch(/shows \{ phase: 'ship\\+x1B\[2J' \}/)
  expect((await runs('parent')).stdout).toContain('children one, 0 of 1 ended')
})

test("neither a list of kinds nor an erase counts a journal's pages as timers", async () => {
  const long = declare('long', async (flow) => {
    for (const _ of range(5)) await flow.step('big', () => 'x'.repeat(2_000))
  })
  const store = `sqlite:${join(folder.path, 'long.db')}`
  await using _ = await joinMesh({ mesh: 'shop', store, modules: [long], logLevel: 'silent' })
  await long.get('1').start()
  await long.get('1').result()
  // The one timer deletes the run after its `keepMs`.
  const counts = { entities: 1, timers: 1 }
  expect(JSON.parse((await greenroom('entities', '--store', store, '--json')).stdout)).toMatchObject([counts])
  expect(await long.erase({ all: true })).toMatchObject(counts)
})

test('the command lists runs, shows a tree, and signals, cancels and kills', async () => {
  const { world, order, ship, open } = declareShop()
  await using _ = await open()
  for (const key of ['17', 'two\nlines']) await order.get(key).start(30)
  await until(order.get('17'), 'waiting')
  expect((await runs()).stdout).toMatch(/^WORKFLOW +QUEUED +RUNNING +WAITING.*\norder +0 +0 +2 .*\nship +0/)
  expect((await runs('--status', 'waiting')).stdout).toMatch(
    /order +"two\\nlines" +waiting .* signal approval\norder +17 /,
  )

  for (const key of ['17', '"two\\nlines"'])
    expect(await runs('signal', 'order', key, 'approval', '{"by":"ada"}')).toMatchObject({ code: 0 })
  const slow = ['17', 'two\nlines'].map((key) => ship.get(`${key}/order::ship#1/p0`))
  for (const run of slow) await eventually('its step shows', async () => (await run.read()).runningStep === 'drive')
  await eventually('the others are done', async () => (await ship.count({ where: { status: 'done' } })) === 58)
  const tree = await eventually('their ends are known', async () => {
    const { stdout } = await runs('show', 'order', '17')
    return stdout.includes('more children: 10 done') && stdout
  })
  expect(
    String(tree)
      .split('\n')
      .slice(1, 7)
      .map((line) => line.replace(/ +\d\d:\d\d.*/, '').replace(/(?<=\w) +/g, ' ')),
  ).toEqual([
    'order 17 waiting',
    '├─ step charge done',
    '├─ receive approval done',
    '└─ nursery ship running',
    '   ├─ ship p0 running',
    '   │  └─ step drive running',
  ])

  world.ran.length = 0
  await runs('kill', 'order', '"two\\nlines"')
  await until(slow[1]!, 'cancelled')
  await eventually('its step has stopped', () => world.ran.length === 1)
  await runs('cancel', 'order', '17')
  await until(order.get('17'), 'cancelled')
  expect(world.ran).toEqual(['aborted', 'aborted', 'return'])

  expect(await runs('cancel', 'order', '17')).toMatchObject({ code: 1 })
  expect(await runs('show', 'order', '18')).toMatchObject({ code: 4 })
  expect(await runs('ordr')).toMatchObject({ code: 4, stderr: expect.stringContaining('order, ship') })
  expect(await runs('signal', 'order', '17', 'approval', 'yes')).toMatchObject({ code: 2 })
})

test('a retry goes on from the failed step, and only --from-start repeats the others', async () => {
  const { world, order, open, store } = declareShop()
  await using _ = await open()
  const run = order.get('1')
  world.isDown = true
  await run.signal('approval', 'yes')
  await run.start(0)
  await until(run, 'failed')
  expect((await runs('show', 'order', '1')).stdout).toMatch(
    /step mail +failed .*no route\\x1b\[2J \(.*command\.process\.test\.ts\S*:\d+/,
  )
  expect(JSON.parse((await runs('order', '--json')).stdout)).toMatchObject({ key: '1', status: 'failed' })

  world.isDown = false
  expect(await runs('retry', 'order', '1')).toMatchObject({ code: 0 })
  expect([await run.result(), world.ran]).toEqual(['yes', ['charge', 'mail']])
  expect(await runs('retry', 'order', '1')).toMatchObject({ code: 1, stderr: expect.stringContaining('--from-start') })
  await runs('retry', 'order', '1', '--from-start')
  await until(run, 'waiting')
  expect(world.ran).toEqual(['charge', 'mail', 'charge'])

  await run.signal('other', 'x'.repeat(5_000))
  const shown = await greenroom('entities', 'show', 'order', '1', '--store', store, '--json')
  expect(JSON.parse(shown.stdout)).toMatchObject({ timers: [], sends: [] })
})

test('a stuck run shows in doctor and the metrics', async () => {
  const { order, open } = declareShop()
  {
    await using _ = await open()
    await order.get('1').start(0)
    await until(order.get('1'), 'waiting')
  }
  declare('order', (flow) => flow.receive('approval'))
  await using _ = await open()
  await order.get('1').signal('approval')
  await until(order.get('1'), 'stuck')
  const hasMetric = async () =>
    /^greenroom_workflow_runs_stuck{.*"order"} 1$/m.test(await (await fetch(currentActor().metricsUrl!)).text())
  await eventually('the metrics show it', hasMetric, 10_000)
  expect((await greenroom('doctor', '--mesh', 'shop')).stdout).toMatch(
    /problem +runs: 'order' has 1 stuck run.*removed: \['charge'\]/i,
  )
  await runs('kill', 'order', '1')
  await until(order.get('1'), 'cancelled')
})

test('a pause by the command is recorded, and shows with its queue in runs, doctor and the metrics', async () => {
  const tenant = 'acme\u001B[2J'
  const encode = declare('encode', (_flow, _tenant: string) => {}, { limits: { by: (name) => name, atOnce: 1 } })
  const store = `sqlite:${join(folder.path, 'encode.db')}`
  await using _ = await joinMesh({ mesh: 'shop', store, modules: [encode], metrics: ':0', logLevel: 'silent' })
  expect(await runs('pause', 'encode', tenant)).toMatchObject({ code: 0 })
  for (const key of 'abc') await encode.get(key).start(tenant)
  expect((await greenroom('events', '--mesh', 'shop', '--json')).stdout).toContain('encode#$pause')
  expect(JSON.parse((await runs('--json')).stdout)).toMatchObject({
    queued: 3,
    oldestQueuedMs: expect.any(Number),
    isPaused: false,
    pausedTenants: [tenant],
  })
  const paused = expect.stringContaining(String.raw`paused for tenant "acme\u001b[2J"`)
  expect(await runs()).toMatchObject({ stdout: expect.stringMatching(/OLDEST\nencode +3 .*\d m?s$/m), stderr: paused })
  expect((await greenroom('doctor', '--mesh', 'shop')).stdout).toEqual(paused)
  const scrape = async () => await (await fetch(currentActor().metricsUrl!)).text()
  await eventually('the metrics show it', async () => /queue_depth{.*} 3$/m.test(await scrape()), 20_000)
  expect(await scrape()).toMatch(/queue_paused_tenants{.*} 1$/m)
  expect(await scrape()).not.toContain('acme')

  expect(await runs('pause', 'encod')).toMatchObject({ code: 4 })
  expect(await runs('resume', 'encode')).toMatchObject({ code: 0 })
  await encode.get('c').result()
})

test("a queue's own rows are neither listed nor counted as entities", async () => {
  const encode = declare('encode', () => {}, { limits: { atOnce: 1 } })
  const store = `sqlite:${join(folder.path, 'encode.db')}`
  const entities = async (...args: string[]) =>
    JSON.parse((await greenroom('entities', ...args, '--store', store, '--json')).stdout)
  await using _ = await joinMesh({ mesh: 'shop', store, modules: [encode], logLevel: 'silent' })
  await encode.get('a').start()
  await encode.get('a').result()
  await encode.pause()
  expect(await entities()).toMatchObject([{ entities: 1 }])
  for (const order of [[], ['--order-by', 'ticket']])
    expect(await entities('list', 'encode', '--limit', '1', ...order)).toMatchObject({ key: 'a' })
  expect(await encode.erase({ all: true })).toMatchObject({ entities: 1 })
})

test('doctor names a step that waits for a run of its own queue, if that is full', async () => {
  const waiting = (limits: WorkflowLimits) =>
    [
      (flow: Flow, index: number): Promise<void> =>
        flow.step('nest', async () => {
          await jobs[index]!.get('inner').start(index)
          await jobs[index]!.get('inner').result()
        }),
      { limits },
    ] as const
  const jobs: Workflow[] = [
    declare('one', ...waiting({ atOnce: 1 })),
    declare('total', ...waiting({ total: { atOnce: 1 } })),
    declare('replica', ...waiting({ perReplica: 1 })),
    declare('rate', ...waiting({ perMinute: 1 })),
  ]
  await using _ = await joinMesh({ mesh: 'shop', store: 'memory:', modules: jobs, logLevel: 'silent', drainMs: 0 })
  for (const [index, job] of jobs.entries()) {
    await job.get('outer').start(index)
    await until(job.get('inner'), 'queued')
  }
  const { stdout } = await greenroom('doctor', '--mesh', 'shop')
  const named = stdout.matchAll(/step 'nest' of (\w+) outer waits for the run inner .*\((.*)\)/g)
  expect(Object.fromEntries(named.map(([, name, limit]) => [name, limit]))).toEqual({
    one: 'atOnce',
    total: 'total.atOnce',
    replica: 'perReplica',
  })
  expect(stdout).toContain('flow.call')
})

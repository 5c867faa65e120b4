import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { Cancelled, NotGranted, type WorkflowOptions } from '../../../index.ts'
import { joinMesh } from '../../../web/index.ts'
import { collect, openService, openValve, userOf } from '../../features/pages/support.ts'
import { eventually } from '../../support/eventually.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { declare, gate, hang, range, serve, until } from './support.ts'

beforeEach(() => onTestFinished(watchLeftovers()))

const authenticate = (request: Parameters<typeof userOf>[0]) => ({ user: userOf(request)!, can: ['call agent#*'] })
const allow: WorkflowOptions['allow'] = ({ user, key, args }) => key.startsWith(`${user}/`) && args[0] !== 'forbidden'
const textOf = (seen: readonly { value: unknown }[]) => seen.map(({ value }) => value).join('')

/** Emits `ab`, waits for the gate, emits `c`, and then waits for a signal. */
function declareAgent(options: WorkflowOptions = { allow }) {
  const held = gate()
  const agent = declare(
    'agent',
    async (flow, _question: string) => {
      await flow.step('answer', async ({ emit }) => {
        for (const token of 'ab') emit(token)
        await held.pass()
        emit('c')
      })
      return [flow.user, await flow.receive('approval')]
    },
    options,
  )
  return { agent, held }
}

test('a page starts a run, and follows its tokens through a lost connection and after a reload', async () => {
  const { agent, held } = declareAgent()
  const { mesh } = await serve([agent], { count: 2 })
  await using service = await openService(mesh, { authenticate })
  await using valve = await openValve(service.port)
  using page = await joinMesh({ url: `${valve.url}?user=ada` })
  const run = page.workflow('agent', 'ada/1')
  const [early, states] = [collect(run.follow()), collect(run.watch())]
  expect(await run.start('why?')).toBe(true)
  await eventually('it has two tokens', () => early.seen.length === 2)
  valve.cut()

  using reloaded = await service.join('ada')
  const late = collect(reloaded.workflow('agent', 'ada/1').follow())
  await eventually('the other has them too', () => late.seen.length === 2)
  await run.read()
  held.open()
  await eventually('both have all', () => early.seen.length === 3 && late.seen.length === 3)
  await run.signal('approval', 'yes')
  expect(await run.result()).toEqual(['ada', 'yes'])
  expect(await Promise.all([early.ended, late.ended, states.ended])).toEqual([undefined, undefined, undefined])
  expect(late.seen).toEqual(early.seen)
  expect(early.seen).toMatchObject(Array.from('abc', (value, index) => ({ step: 'answer', attempt: 1, index, value })))
  expect(states.seen.at(-1)).toMatchObject({ status: 'done', user: 'ada' })
  expect(await page.entities('agent').count({ where: { status: 'done' } })).toBe(1)
})

// Security: Read, follow or steer another user's run
test("a user reaches no other user's run, no journal, and none of a workflow's own functions", async () => {
  const { agent, held } = declareAgent({ allow, view: ({ status }) => ({ status }) })
  const { mesh, act } = await serve([agent])
  await using service = await openService(mesh, { authenticate })
  await using valve = await openValve(service.port)
  using page = await joinMesh({ url: `${valve.url}?user=eve` })
  await act(() => agent.get('ada/1').start('secret question'))
  await held.untilArrived()

  const run = page.workflow('agent', 'ada/1')
  const requests = [run.read(), run.cancel(), run.signal('approval'), run.follow().next(), run.watch().next()]
  requests.push(page.workflow('agent', 'ada/2').start('x'), page.workflow('agent', 'eve/2').start('forbidden'))
  for (const error of await Promise.all(requests.map((request) => failureOf(request))))
    expect((error as Error).cause ?? error).toBeInstanceOf(NotGranted)
  for (const name of ['$stop', '$advance', '$begin'])
    await failureOf(page.entity('agent', 'eve/1').run({ id: `agent#${name}`, kind: 'value' }, 'kill', {}))

  const own = page.workflow('agent', 'eve/1')
  await own.start('secret too')
  await own.cancel()
  expect(await failureOf(own.result())).toMatchObject({ code: 'RUN_FAILED' })
  const listed = await Array.fromAsync(page.entities('agent').list())
  expect(listed.map(({ key, state }) => [key, state])).toEqual([['eve/1', { status: 'cancelled' }]])
  expect(valve.received()).not.toMatch(/secret|greenroomRun/)
  expect(await act(() => agent.get('ada/1').read())).toMatchObject({ status: 'running' })
})

test('a workflow without allow is closed to users', async () => {
  const { agent } = declareAgent({})
  const { mesh } = await serve([agent])
  for (const request of [() => agent.get('ada/1').start('x'), () => agent.get('ada/1').follow().next()])
    expect(await failureOf(mesh.actAs<unknown>('ada', request))).toBeInstanceOf(NotGranted)
})

test('a follower gets the values of a step whose key has moved, and those of its next attempt after a crash', async () => {
  const { agent, held } = declareAgent()
  const { act, replicas, start } = await serve([agent])
  const runs = range(6).map((i) => agent.get(`${i}`))
  await act(() => Promise.all(runs.map((run) => run.start('x'))))
  await held.untilArrived(6)
  await Promise.all([start('b'), start('c')])
  const followers = await act(() => runs.map((run) => collect(run.follow())))
  await eventually('all have two tokens', () => followers.every(({ seen }) => textOf(seen) === 'ab'))
  await replicas[0]!.leave()
  await eventually('all have them again', () => followers.every(({ seen }) => textOf(seen) === 'abab'), 20_000)
  await act(() => Promise.all(runs.map((run) => run.cancel())))
  for (const { seen, ended } of followers) {
    expect(await ended).toBeUndefined()
    expect(seen.map(({ attempt, index }) => `${attempt}.${index}`)).toEqual(['1.0', '1.1', '2.0', '2.1'])
  }
})

test('a follower that does not read delays neither the step nor another follower, and then sees a gap', async () => {
  const held = gate()
  const agent = declare('agent', (flow) =>
    flow.step('answer', async ({ emit }) => {
      emit('first')
      await held.pass()
      for (const _ of range(200)) emit('x'.repeat(100_000))
      await hang()
    }),
  )
  const { act } = await serve([agent])
  await act(async () => {
    const run = agent.get('1')
    await run.start()
    const slow = run.follow()
    await slow.next()
    const quick = collect(run.follow())
    held.open()
    await eventually('the quick one has the last', () => quick.seen.at(-1)?.index === 200)
    await run.cancel()
    await until(run, 'cancelled')
    const indexes = (await Array.fromAsync(slow)).map(({ index }) => index)
    expect([indexes.at(-1), indexes.length < 100]).toEqual([200, true])
    expect(await failureOf(run.result())).toBeInstanceOf(Cancelled)
  })
})

test('a user cannot pause a workflow, even if allow lets everything through', async () => {
  const { agent, held } = declareAgent({ allow: () => true })
  const { mesh } = await serve([agent])
  await using service = await openService(mesh, { authenticate })
  using page = await service.join('ada')
  const pausing = Array.fromAsync(
    page.portal('a').stream('greenroom#runPause', 'pause', 'agent', null, undefined, 'id'),
  )
  expect(await failureOf(pausing)).toMatchObject({ code: 'NOT_GRANTED' })
  await page.workflow('agent', 'ada/1').start('why?')
  await held.untilArrived()
})

test('a user cannot replace a run, whatever the rights and `allow` say', async () => {
  const { agent } = declareAgent({ allow: () => true })
  const { mesh } = await serve([agent])
  await using service = await openService(mesh, { authenticate })
  using page = await service.join('ada')
  const row = page.entity('agent', 'ada/1') as unknown as { run(name: string, ...args: unknown[]): Promise<unknown> }
  expect(await row.run('start', 'why?')).toBe(true)
  await expect(row.run('startWith', { replace: true }, 'how?')).rejects.toThrow(NotGranted)
})

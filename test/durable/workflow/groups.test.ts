import { AsyncLocalStorage } from 'node:async_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import {
  Cancelled,
  cancelScope,
  currentActor,
  failAfter,
  type Flow,
  moveOnAfter,
  shield,
  type WorkflowChanges,
} from '../../../index.ts'
import { fakeClock } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { DAY, declare, gate, hang, range, runAndReplay, serve, until } from './support.ts'

const ONCE = { attempts: 1 }
const fail = () => Promise.reject(new RangeError('no'))

test('at most 100 steps run at once, and none settles until all have ended', async () => {
  const held = gate()
  let [running, most, ended] = [0, 0, 0]
  const work = async (i: number) => {
    most = Math.max(most, ++running)
    if (running === 100) held.open()
    await held.pass()
    running--
    ended++
    return i
  }
  const results = await runAndReplay((flow) =>
    Promise.all(range(1_200).map((i) => flow.step('work', () => work(i)).then((value) => ended === 1_200 && value))),
  )
  expect([results, most, ended]).toEqual([[range(1_200), range(1_200)], 100, 1_200])
})

test('the steps that a limiter still begins after Promise.all has rejected are awaited, and are no mistake', async () => {
  let ran = 0
  const results = await runAndReplay(async (flow) => {
    const lanes: Promise<unknown>[] = [Promise.resolve(), Promise.resolve()]
    const limited = (i: number) => {
      const step = lanes[i % 2]!.then(() => flow.step('send', () => (++ran < 3 ? fail() : i), ONCE))
      lanes[i % 2] = step.catch(() => {})
      return step
    }
    return await Promise.all(range(8).map(limited)).catch(() => 'caught')
  })
  expect([results, ran]).toEqual([['caught', 'caught'], 8])
})

test("a wait after the catch comes after a limiter's remaining steps, also if all of them fail", async () => {
  let ran = 0
  const results = await runAndReplay(async (flow) => {
    const lanes: Promise<unknown>[] = [Promise.resolve(), Promise.resolve()]
    const send = () => {
      ran += 1
      return fail()
    }
    const limited = (i: number) => {
      const step = lanes[i % 2]!.then(() => flow.step('send', send, ONCE))
      lanes[i % 2] = step.catch(() => {})
      return step
    }
    await Promise.all(range(9).map(limited)).catch(() => flow.step('report', () => {}))
    await flow.sleep('pause', 1)
    return ran
  })
  expect(results).toEqual([9, 9])
})

type Do = (name: string) => Promise<unknown>

// A step with a capital name fails.
test.each<[string, (step: Do, flow: Flow) => Promise<unknown>[], string]>([
  [
    'a plain throw',
    (step) => [
      step('a').then(fail),
      step('b')
        .then(() => step('c'))
        .then(() => step('d')),
    ],
    'abcd',
  ],
  [
    'a fallback',
    (step) => [
      step('A'),
      step('B')
        .catch(() => step('c'))
        .then(() => step('d')),
    ],
    'ABcd',
  ],
  [
    'a shield in a branch',
    (step, flow) => [step('A'), step('b').then(() => flow.shield(() => step('c').then(() => step('d'))))],
    'Abcd',
  ],
])('clean-up comes after the steps of all branches, with %s', async (_, branches, before) => {
  let ran = ''
  await runAndReplay(async (flow) => {
    const step: Do = (name) =>
      flow.step(
        name,
        () => {
          ran += name
          return name < 'a' ? fail() : undefined
        },
        ONCE,
      )
    await Promise.all(branches(step, flow)).catch(() => flow.shield(() => step('undo')))
  })
  expect(ran).toBe(`${before}undo`)
})

test("a run ends only after a branch's own clean-up, although another branch has thrown the cancel", async () => {
  const held = gate()
  const undone: number[] = []
  const job = declare('job', (flow) => {
    const work = () => flow.step('work', () => held.pass())
    const undo = () => Array.fromAsync(range(3), (i) => flow.step('undo', () => undone.push(i)))
    const workAndUndo = async () => {
      try {
        await work()
      } finally {
        await flow.shield(undo)
      }
    }
    return Promise.all([work(), workAndUndo()])
  })
  const { act } = await serve([job])
  await act(() => job.get('1').start())
  await held.untilArrived(2)
  await act(() => job.get('1').cancel())
  await act(() => until(job.get('1'), 'cancelled'))
  expect(undone).toEqual(range(3))
})

test('branches that join late keep their own results and contexts', async () => {
  const storage = new AsyncLocalStorage<number>()
  const held = gate()
  const read = async () => {
    if (held.arrived === 2) held.open()
    await held.pass()
    return storage.getStore()
  }
  const branch = async (flow: Flow, i: number) => {
    await delay(20 * i)
    return [await flow.step('read', read), await flow.step('read', read)]
  }
  const results = await runAndReplay((flow) => Promise.all(range(3).map((i) => storage.run(i, branch, flow, i))))
  expect(results).toEqual(range(2).map(() => range(3).map((i) => [i, i])))
})

test('a replay runs the plain code of branches in the same order', async () => {
  const results = await runAndReplay(async (flow) => {
    const order: string[] = []
    const step = () => flow.step('s', () => {})
    const lag = async () => {
      for (const _ of range(50)) await Promise.resolve()
    }
    await Promise.all(
      [step, lag].map((second) =>
        step()
          .then(second)
          .then(() => order.push(second.name)),
      ),
    )
    return order.join()
  })
  expect(results).toEqual(['lag,step', 'lag,step'])
})

test.each(['die', 'leave'] as const)('after %s() only the unfinished steps of a group run again', async (end) => {
  const begun: string[] = []
  const work = async (name: string) => {
    begun.push(`${name} on ${currentActor().name}`)
    return name === 'slow' && currentActor().name === 'a' ? await hang() : name
  }
  const job = declare('job', (flow) => Promise.all(['slow', 'quick'].map((name) => flow.step('s', () => work(name)))))
  const { act, replicas, start } = await serve([job])
  await act(() => job.get('1').start())
  await expect.poll(() => act(() => job.get('1').read())).toMatchObject({ lastStep: 's' })
  await replicas[0]![end]()
  await start('b')
  expect(await act(() => job.get('1').result())).toEqual(['slow', 'quick'])
  expect(begun).toEqual(['slow on a', 'quick on a', 'slow on b'])
})

test('a drain lets the running steps of a group finish, and leaves the others to the next replica', async () => {
  const held = gate()
  const job = declare('job', (flow) =>
    Promise.all(range(150).map(() => flow.step('s', () => held.pass().then(() => currentActor().name)))),
  )
  const { act, replicas, start } = await serve([job], { drainMs: 10_000 })
  await act(() => job.get('1').start())
  await held.untilArrived(100)
  const left = replicas[0]!.leave()
  await start('b')
  held.open()
  await left
  expect([(await act(() => job.get('1').result())).join(''), held.arrived]).toEqual([
    'a'.repeat(100) + 'b'.repeat(50),
    150,
  ])
})

test('each step has its own retries, and the run rests while all wait for theirs', async () => {
  using clock = fakeClock()
  const held = gate()
  const days: number[][] = [[], [], []]
  const flaky = (flow: Flow, every: number) =>
    flow.step('flaky', () => (days[every]!.push(clock.now() / DAY) < 4 ? fail() : every), {
      attempts: 5 - every,
      delayMs: every * DAY,
    })
  const job = declare('job', async (flow) => {
    const slow = flow.step('slow', () => held.pass(), { timeoutMs: DAY })
    const soon = flow.step('soon', ({ attempt }) => (attempt === 1 ? fail() : held.open()), { delayMs: 0 })
    return (await Promise.allSettled([flaky(flow, 2), flaky(flow, 1), slow, soon])).map(({ status }) => status)
  })
  const { act, replicas, start } = await serve([job])
  await act(() => job.get('1').start())
  expect((await act(() => until(job.get('1'), 'waiting'))).waitingFor).toMatchObject({ type: 'retry', name: 'flaky' })
  await clock.advance(DAY)
  await replicas[0]!.die()
  await start('b')
  await clock.advance(3 * DAY)
  expect(await act(() => job.get('1').result())).toEqual(['rejected', 'fulfilled', 'fulfilled', 'fulfilled'])
  expect(days).toEqual([[], [0, 1, 2, 3], [0, 2, 4]])
})

test('a cancel reaches every step of a group, except in a branch with a shield', async () => {
  const [held, shielded] = [gate(), gate()]
  let aborted = 0
  const job = declare('job', async (flow) => {
    const safe = flow.shield(() =>
      flow.step('safe', () => shielded.pass()).then(() => flow.step('after', () => 'safe')),
    )
    const others = range(300).map(() => flow.step('s', () => held.pass().finally(() => aborted++)))
    const [first, ...rest] = await Promise.allSettled([safe, ...others])
    return [first, rest.every((one) => one.status === 'rejected' && one.reason instanceof Cancelled)]
  })
  const { act } = await serve([job])
  await act(() => job.get('1').start())
  await held.untilArrived(99)
  await act(() => job.get('1').cancel())
  await eventually('the steps are aborted', () => aborted === 99)
  shielded.open()
  expect([await act(() => job.get('1').result()), held.arrived]).toEqual([
    [{ status: 'fulfilled', value: 'safe' }, true],
    99,
  ])
})

test('a follower gets the values of all steps that run together', async () => {
  const held = gate()
  const job = declare('job', (flow) =>
    Promise.all(range(3).map((i) => flow.step('talk', ({ emit }) => Promise.resolve(emit(i)).then(() => held.pass())))),
  )
  const { act } = await serve([job])
  await act(() => job.get('1').start())
  await held.untilArrived(3)
  const values: unknown[] = []
  await act(async () => {
    for await (const { value } of job.get('1').follow()) if (values.push(value) === 3) held.open()
  })
  expect(values).toEqual(range(3))
})

/** In a plan, `|` parts branches that run together, and each letter is a step. The capital one is running at the deploy. */
test.each<[string, string, WorkflowChanges, string]>([
  ['abC', 'a|b|c', {}, 'c'],
  ['abCd', 'ab|cd', {}, 'cd'],
  ['A|b|c', 'abc', {}, 'a'],
  ['abC|def', 'abcdef', {}, 'c'],
  ['aC|b', 'ac|b|x', { added: { x: 'x' } }, 'xc'],
  ['acD|b', 'acd|b|x', { added: { x: 'x' } }, 'd'],
  ['aC|b', 'ac', { removed: ['b'] }, 'c'],
  ['a|b|C', 'x|b|c', {}, 'stuck'],
])('a run of %s goes on in %s with %j, and runs %s', async (before, after, changes, expected) => {
  let ran = ''
  const branch = async (flow: Flow, letters: string) => {
    let text = ''
    for (const letter of letters) {
      const name = letter.toLowerCase()
      text += await flow.step(name, () => {
        ran += name
        return letter === name ? name : hang()
      })
    }
    return text
  }
  const version = (plan: string, options = {}) =>
    declare('job', (flow) => Promise.all(plan.split('|').map((letters) => branch(flow, letters))), options)
  const { act, replicas, mesh } = await serve([version(before)])
  await act(() => version(before).get('1').start())
  await eventually('the last step runs', () => ran.includes(/[A-Z]/.exec(before)![0].toLowerCase()))
  await replicas[0]!.leave()
  ran = ''
  const job = version(after, { changes })
  await mesh.startActor('b', { modules: [job] })
  const { result } = await act(() => until(job.get('1'), expected === 'stuck' ? 'stuck' : 'done'))
  expect([ran, result]).toEqual(expected === 'stuck' ? ['', undefined] : [expected, after.split('|')])
})

const child = declare('child', () => 1)

test.each<[string, (flow: Flow) => unknown, RegExp]>([
  [
    'a race of waits',
    (flow) => Promise.race([flow.receive('a'), flow.sleep('b', DAY)]),
    /'b' .* overlaps 'a'.*timeoutMs/,
  ],
  [
    'a wait beside a step',
    (flow) => Promise.allSettled([flow.step('a', () => hang()), flow.sleep('b', 1)]),
    /overlaps 'a'/,
  ],
  [
    'a late step beside a wait',
    (flow) => Promise.all([flow.receive('a'), delay(50).then(() => flow.step('b', fail))]),
    /overlaps 'a'/,
  ],
  ['two children at once', (flow) => Promise.all([flow.call('a', child), flow.call('b', child)]), /one flow\.nursery/],
  [
    'a step beside a nursery',
    (flow) =>
      Promise.all([flow.nursery('a', () => flow.step('in', () => hang())), delay(50).then(() => flow.step('b', fail))]),
    /overlaps 'a'/,
  ],
  // oxlint-disable-next-line typescript/no-misused-promises
  ['forEach', (flow) => range(2).forEach(async () => await flow.step('a', fail, ONCE)), /returned during 'a'.*forEach/],
  ['a race with a timer', (flow) => Promise.race([flow.receive('a'), delay(50)]), /returned during 'a'/],
  ['a step in a step', (flow) => flow.step('a', () => flow.step('b', fail).catch(() => {})), /inside the step 'a'/],
  ['failAfter around a wait', (flow) => failAfter(50, () => flow.receive('a')), /no effect.*timeoutMs/],
  ['moveOnAfter around a step', (flow) => moveOnAfter(DAY, () => flow.step('a', fail)), /no effect.*timeoutMs/],
  ['a plain shield', (flow) => shield(DAY, () => flow.step('a', fail)), /no effect.*flow\.shield/],
  ['a timestamp as a timeout', (flow) => flow.receive('go', { timeoutMs: flow.now() + 500 }), /'go'.*timestamp/],
  ['a timestamp between attempts', (flow) => flow.step('a', fail, { delayMs: flow.now() }), /'a'.*timestamp/],
  ['a timestamp as a delay', (flow) => flow.sleep('nap', flow.now() + 500), /'nap'.*new Date/],
  ['a restart without return', (flow) => flow.restart().then(() => flow.step('a', fail)), /return flow\.restart/],
])('%s makes the run stuck, with the place and the cure', async (_, fn, cure) => {
  const caught: unknown[] = []
  const job = declare('job', (flow) => Promise.resolve(fn(flow)).catch((error: unknown) => caught.push(error)))
  const { act } = await serve([job, child])
  await act(() => job.get('1').start())
  const { problem } = await act(() => until(job.get('1'), 'stuck'))
  expect(problem).toMatch(cure)
  expect(problem).toMatch(/\(groups\.test\.ts\S*:\d+\)/)
  expect(caught).toEqual([])
})

test('a cancel scope without a deadline gets a warning around an operation, and a deadline inside a step none', async () => {
  const job = declare('job', async (flow) => {
    for (const scope of [failAfter, moveOnAfter, shield]) await flow.step('inside', () => scope(DAY, () => 1))
    for (const _ of range(2)) await cancelScope(() => flow.step('a', () => 1))
  })
  const { act, log } = await serve([job])
  await act(() => job.get('1').start())
  await act(() => job.get('1').result())
  expect(log).toEqual([expect.stringMatching(/groups\.test\.ts\S*:\d+.*no effect/)])
})

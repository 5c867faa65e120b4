// How the steps of a group settle: failures, shields, races, unawaited steps and steps of one name.
// oxlint-disable typescript/no-misused-promises, typescript/await-thenable, unicorn/no-thenable
import { setTimeout as delay } from 'node:timers/promises'
import { promiseHooks } from 'node:v8'
import { runInThisContext } from 'node:vm'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Flow } from '../../../index.ts'
import { DAY, declare, gate, range, runAndReplay, serve, until } from './support.ts'

const ONCE = { attempts: 1 }
const fail = () => Promise.reject(new RangeError('no'))
const child = declare('child', () => 1)

type Do = (name: string) => Promise<string>
type Program = (step: Do, flow: Flow) => Promise<unknown>

/** Steps that note their ends. One with a capital name fails, and one whose name has `slow` ends after another step. */
function witness() {
  const ran: string[] = []
  const first = gate()
  const work = async (name: string) => {
    if (/slow/i.test(name)) await first.pass().then(() => delay(5))
    ran.push(name)
    first.open()
    return name < 'a' ? await fail() : name
  }
  const play = (program: Program) => (flow: Flow) => program((name) => flow.step(name, () => work(name), ONCE), flow)
  return { ran, play }
}

async function endOf(fn: (flow: Flow) => unknown, status: 'done' | 'failed' | 'stuck') {
  const job = declare('job', fn)
  const { act, log } = await serve([job])
  await act(() => job.get('1').start())
  return { ...(await act(() => until(job.get('1'), status))), log }
}

/** Hides a step from its caller behind some async functions. */
async function nested<T>(depth: number, call: () => Promise<T>): Promise<T> {
  await Promise.resolve()
  return await (depth === 0 ? call() : nested(depth - 1, call))
}

/** A race as a program writes it by hand, and one with promises of its own. */
const firstOf = (calls: (() => Promise<string>)[]) =>
  new Promise((resolve, reject) => {
    for (const call of calls) call().then((value) => resolve(value), reject)
  })
const library = {
  any: (promises: Promise<string>[]) =>
    Promise.resolve({
      then: function any(resolve: (value: string) => void) {
        promises.forEach(async (promise) => resolve(await promise))
      },
    }),
}

type Branch = () => Promise<unknown>

/** Compiles a function as part of a package, or of a bundle. */
const compiled = (code: string, filename = '/shop/dist/app.mjs') => runInThisContext(code, { filename })

const LIMITER = `c=>Promise.all(c.map(f=>new Promise(r=>queueMicrotask(()=>r(f())))))`
const JOINS: [string, (branches: Branch[]) => Promise<unknown>][] = [
  ['Promise.all', (branches) => Promise.all(branches.map((branch) => branch()))],
  ['an installed limiter', compiled(LIMITER, '/shop/node_modules/p-limit/index.js')],
  ['a bundled limiter', compiled(LIMITER)],
  [
    'a join that is named like a race',
    compiled('(function race(c,n=2){return new Promise((r,j)=>c.map(f=>f().then(()=>--n||r(),j)))})'),
  ],
  ['Promise.all beside an unused promise', compiled('c=>{Promise.withResolvers();return Promise.all(c.map(f=>f()))}')],
]

describe.each(JOINS)('under %s', (_, join) => {
  test('a branch sees all that a step which ended earlier has caused', async () => {
    const { ran, play } = witness()
    const program: Program = async (step) => {
      const flags: string[] = []
      const send = () => step('slow pack').then(() => (flags.length > 0 ? '' : step('ship')))
      await join([send, () => nested(20, () => step('fraud')).then((flag) => flags.push(flag))])
    }
    await runAndReplay(play(program))
    expect(ran).toEqual(['fraud', 'slow pack'])
  })

  test('a catch knows of a success that came after the failure', async () => {
    const { ran, play } = witness()
    const program: Program = async (step, flow) => {
      const charged: string[] = []
      const charge = () => step('slow charge').then((name) => charged.push(name))
      await join([charge, () => step('Reserve')]).catch(() =>
        charged.length > 0 ? flow.shield(() => step('refund')) : '',
      )
    }
    await runAndReplay(play(program))
    expect(ran).toEqual(['Reserve', 'slow charge', 'refund'])
  })

  test('a wait after a caught error of plain code lets the other branches finish', async () => {
    const { ran, play } = witness()
    const program: Program = async (step) => {
      await join([() => step('pack').then(() => step('ship')), fail]).catch(String)
    }
    await runAndReplay(play(program))
    expect(ran).toEqual(['pack', 'ship'])
  })

  test('a retry repeats a failed step', async () => {
    const ran: string[] = []
    const job = declare('job', async (flow) => {
      const errors: unknown[] = []
      const work = (name: string) => (ran.push(name) === 1 ? fail() : name)
      await join(
        ['a', 'b'].map((name) => () => flow.step(name, () => work(name), ONCE).catch((error) => errors.push(error))),
      )
      if (errors.length > 0) throw new Error('some have failed')
    })
    const { act } = await serve([job])
    await act(() => job.get('1').start())
    await act(() => until(job.get('1'), 'failed'))
    await act(() => job.get('1').retry())
    await act(() => until(job.get('1'), 'done'))
    expect(ran).toEqual(['a', 'b', 'a'])
  })

  test('the promise hooks are off while only steps run', async () => {
    const createHook = promiseHooks.createHook.bind(promiseHooks)
    const hooks = { created: 0, stopped: 0 }
    const spy = vi.spyOn(promiseHooks, 'createHook').mockImplementation((callbacks) => {
      const stop = createHook(callbacks)
      hooks.created += 1
      return () => {
        hooks.stopped += 1
        stop()
      }
    })
    onTestFinished(() => spy.mockRestore())
    const held = gate()
    const job = declare('job', (flow) => join(range(2).map(() => () => flow.step('work', () => held.pass()))))
    const { act } = await serve([job])
    await act(() => job.get('1').start())
    await held.untilArrived(2)
    await expect.poll(() => hooks.created > 0 && hooks.stopped === hooks.created).toBe(true)
    held.open()
    await act(() => until(job.get('1'), 'done'))
  })
})

test("a step that a library's timer begins during another step may fail before the code awaits it", async () => {
  const unhandled = vi.fn()
  process.on('unhandledRejection', unhandled)
  onTestFinished(() => void process.off('unhandledRejection', unhandled))
  const held = gate()
  const job = declare('job', (flow) => {
    const quote = async () => await flow.step('quote', fail, ONCE)
    const task = async () => {
      const price = quote()
      held.open()
      await flow.step('save', () => {})
      await flow.step('log', () => {})
      return await price.catch(() => 'none')
    }
    const throttled = new Promise((resolve) => setTimeout(() => resolve(task()), 100))
    return Promise.all([flow.step('first', () => held.pass().then(() => 'first')), throttled])
  })
  const { act } = await serve([job])
  await act(() => job.get('1').start())
  expect(await act(() => job.get('1').result())).toEqual(['first', 'none'])
  expect(unhandled).not.toHaveBeenCalled()
})

describe('a change that turns a wave into a loop', () => {
  async function endAfterChange(second: (name: string) => string, status: 'done' | 'stuck') {
    let isLoop = false
    const program: Program = async (step, flow) => {
      const branches = ['slow', 'quick'].map((name) => async () => {
        await step(name)
        return await flow.step(second(name), () => name)
      })
      const results = await (isLoop
        ? Array.fromAsync(branches, (one) => one())
        : Promise.all(branches.map((one) => one())))
      isLoop = true
      await flow.sleep('replay', 1)
      return results
    }
    const job = declare('job', witness().play(program))
    const { act } = await serve([job], { replay: true })
    await act(() => job.get('1').start())
    return await act(() => until(job.get('1'), status))
  }

  test('makes the run stuck if an earlier wave has numbered its steps', async () => {
    expect((await endAfterChange(() => 'pay', 'stuck')).problem).toMatch(/'pay' together.*swap/)
  })

  test('keeps the results of steps with their own names', async () => {
    expect((await endAfterChange((name) => `pay ${name}`, 'done')).result).toEqual(['slow', 'quick'])
  })
})

describe('a failure', () => {
  test("reaches the code before its wave's later successes, and before any further step", async () => {
    const { ran, play } = witness()
    const program: Program = async (step) => {
      const seen: string[] = []
      const note = (value: unknown) => seen.push(String(value))
      await Promise.all([
        step('slow').then((name) => (note(name) === 1 ? step('ship') : '')),
        step('Check').catch(note),
      ])
      return seen.join()
    }
    expect([await runAndReplay(play(program)), ran]).toEqual([
      range(2).map(() => 'RangeError: no,slow'),
      ['Check', 'slow'],
    ])
  })

  test.each<[string, number, string]>([
    ['charge', 20, 'Slow'],
    ['slow charge', 0, 'Reserve'],
  ])("lets its catch know of the wave's %s", async (charge, depth, reserve) => {
    const { ran, play } = witness()
    const program: Program = async (step, flow) => {
      const charged: string[] = []
      const branches = [
        nested(depth, () => step(charge)).then((name) => charged.push(name)),
        nested(0, () => step(reserve)),
      ]
      await Promise.all(branches).catch(() => (charged.length > 0 ? flow.shield(() => step('refund')) : ''))
    }
    await runAndReplay(play(program))
    expect(ran.at(-1)).toBe('refund')
  })

  test.each<[string, (step: Do) => Promise<unknown>]>([
    ['a step', (step) => step('Check')],
    ['plain code', (step) => nested(20, () => step('check').then(fail))],
  ])('of %s that ends the function begins no further step, but lets the other branches clean up', async (_, check) => {
    const { ran, play } = witness()
    const program: Program = async (step, flow) => {
      const ship = async () => {
        await step('lock')
        await step('ship').finally(() => flow.shield(() => step('unlock')))
      }
      const endless = async () => {
        for (;;) await step('poll').catch(() => {})
      }
      await Promise.all([ship(), endless(), check(step)])
    }
    expect((await endOf(play(program), 'failed')).error).toBeInstanceOf(RangeError)
    expect(ran.join().toLowerCase()).toBe('lock,poll,check,unlock')
  })

  test("lets its catch start children after the other branches' steps", async () => {
    const program: Program = (step, flow) =>
      flow.nursery('all', (nursery) =>
        Promise.all([step('A'), step('b').then(() => step('c'))]).catch(async () => {
          for (const name of 'xy') await nursery.start(name, child)
        }),
      )
    expect(await runAndReplay(witness().play(program), [child])).toEqual(range(2).map(() => ({ x: 1, y: 1 })))
  })
})

describe('a shield', () => {
  const twoSteps = (step: Do) => step('a').then(() => step('b'))

  test.each<[string, Program]>([
    ['a branch throws before its first step', (step) => Promise.all([twoSteps(step), fail()])],
    ['the code throws at once', async (step) => await Promise.all([twoSteps(step), JSON.parse('')])],
    ['those are in a shield too', (step, flow) => Promise.all([flow.shield(() => twoSteps(step)), fail()])],
  ])('waits for the steps of the other branches if %s', async (_, body) => {
    const { ran, play } = witness()
    await runAndReplay(play((step, flow) => body(step, flow).catch(() => flow.shield(() => step('undo')))))
    expect(ran).toEqual(['a', 'b', 'undo'])
  })

  test.each<[string, (step: Do) => Promise<unknown>, string]>([
    ['has no further step', (step) => step('a'), 'check,a'],
    ['goes on beside another', (step) => step('a').then(() => Promise.all([step('b'), step('c')])), 'check,a,b,c'],
    ['then has a failed step', (step) => step('a').then(() => Promise.all([step('b'), step('C')])), 'check,a,b,C'],
  ])('after plain code has thrown waits for the shield of a branch that %s', async (_, branch, before) => {
    const { ran, play } = witness()
    const program: Program = async (step, flow) => {
      const cleanUp = () => flow.shield(() => step('unlock').then(() => step('release')))
      const branches = [step('check').then(fail), nested(20, () => branch(step)).finally(cleanUp)]
      await Promise.all(branches).catch(() => flow.shield(() => step('undo')))
      return ran.at(-1)
    }
    expect(await runAndReplay(play(program))).toEqual(['undo', 'undo'])
    expect(ran.join()).toBe(`${before},unlock,release,undo`)
  })

  test('waits for all waves beside an unused promise too', async () => {
    const { ran, play } = witness()
    const program: Program = async (step, flow) => {
      Promise.withResolvers()
      const branch = async () => {
        for (const name of 'abcd') await step(name)
      }
      await nested(0, () => Promise.all([branch(), JSON.parse('')])).catch(() => flow.shield(() => step('undo')))
    }
    await runAndReplay(play(program))
    expect(ran).toEqual(['a', 'b', 'c', 'd', 'undo'])
  })

  test('waits for a running step, if a timer has begun it in another branch', async () => {
    const [held, ran] = [gate(), [] as string[]]
    await endOf(async (flow) => {
      const book = flow.step('book', () => held.pass().then(() => ran.push('book')))
      const undo = async () => {
        await held.untilArrived()
        void delay(50).then(held.open)
        await flow.shield(() => flow.step('undo', () => ran.push('undo')))
      }
      await Promise.all([book, undo()])
    }, 'done')
    expect(ran).toEqual(['book', 'undo'])
  })

  test('waits only one wave for a branch that goes on until the shield has ended', async () => {
    const { ran, play } = witness()
    const program: Program = async (step, flow) => {
      const ended: string[] = []
      const poll = async () => {
        while (ended.length === 0) await step('poll')
      }
      await Promise.all([poll(), flow.shield(() => step('commit').then((name) => ended.push(name)))])
    }
    await runAndReplay(play(program))
    expect(ran.slice(0, 3).toSorted()).toEqual(['commit', 'poll', 'poll'])
  })

  test('inside a branch sees the results of the wave that it has waited for', async () => {
    const program: Program = async (step, flow) => {
      const booked: string[] = []
      const book = twoSteps(step).then((name) => booked.push(name))
      return (await Promise.all([step('Pay').catch(() => flow.shield(() => booked.join())), book]))[0]
    }
    expect(await runAndReplay(witness().play(program))).toEqual(['b', 'b'])
  })

  test('runs together with those that begin beside it', async () => {
    const { ran, play } = witness()
    await runAndReplay(play((step, flow) => Promise.all(['slow', 'a'].map((name) => flow.shield(() => step(name))))))
    expect(ran).toEqual(['a', 'slow'])
  })
})

describe('a race against a plain timer', () => {
  type Race = (step: Promise<string>) => Promise<string>
  const builtIn: Race = (step) => Promise.race([step, delay(20, 'late')])
  const byHand: Race = (step) =>
    new Promise((resolve) => {
      setTimeout(resolve, 20, 'late')
      void step.then(resolve)
    })
  const rejecting: Race = (step) => Promise.race([nested(2, () => step), delay(20).then(fail)]).catch(() => 'late')

  /** The payment ends only after the timer has won. */
  function order(race: Race, after: (flow: Flow, tell: () => Promise<void>, pay: Promise<string>) => unknown) {
    const [held, told] = [gate(), [] as string[]]
    const fn = async (flow: Flow) => {
      const pay = flow.step('pay', () => held.pass().then(() => 'paid'))
      const winner = await race(pay)
      held.open()
      await after(flow, () => flow.step('tell', () => void told.push(winner)), pay)
      return winner
    }
    return { fn, told }
  }

  test.each<[string, ...Parameters<typeof order>]>([
    ['a shield follows', builtIn, (flow, tell) => flow.shield(tell)],
    ['a shield follows a race by hand', byHand, (flow, tell) => flow.shield(tell)],
    ['a shield follows its error', rejecting, (flow, tell) => flow.shield(tell)],
    ['the code awaits the loser', builtIn, (_, tell, pay) => pay.then(tell)],
  ])('is stuck, before the winner has an effect, if %s', async (_, race, after) => {
    const { fn, told } = order(race, after)
    expect((await endOf(fn, 'stuck')).problem).toMatch(/'pay' \(waves\.test.*plain timer.*timeoutMs/)
    expect(told).toEqual([])
  })

  test.each([builtIn, byHand, rejecting])('keeps its winner in a replay if a step follows at once', async (race) => {
    expect(await runAndReplay(order(race, (_, tell) => tell()).fn)).toEqual(['late', 'late'])
  })

  test('is stuck if a replay cannot wait until the timer wins again', async () => {
    let ms = 20
    const { fn, told } = order(
      (step) => Promise.race([step, delay(ms, 'late', { ref: false })]),
      (_, tell) => tell(),
    )
    const job = declare('job', (flow) => fn(flow).then(() => flow.receive('pickup')))
    const { act } = await serve([job], { replay: true })
    await act(() => job.get('1').start())
    await act(() => until(job.get('1'), 'waiting'))
    ms = DAY
    await act(() => job.get('1').signal('pickup'))
    expect((await act(() => until(job.get('1'), 'stuck'))).problem).toMatch(/'pay'.*plain timer/)
    expect(told).toEqual(['late'])
  })

  test('is no mistake if the step wins, or if the error of the timer ends the function', async () => {
    const quick = (flow: Flow) => Promise.race([flow.step('pay', () => 'paid'), delay(DAY, 'late', { ref: false })])
    expect(await runAndReplay(quick)).toEqual(['paid', 'paid'])
    await endOf((flow) => Promise.race([flow.step('pay', () => delay(200)), delay(20).then(fail)]), 'failed')
  })
})

describe('a race', () => {
  test.each<[string, Program, string]>([
    ['Promise.race', (step) => Promise.race([step('slow'), step('quick')]), 'quick'],
    ['Promise.any', (step) => Promise.any([step('slow'), step('Quick'), step('quick')]), 'quick'],
    ['wrapped steps', (step) => Promise.race([nested(1, () => step('slow')), nested(9, () => step('quick'))]), 'quick'],
    ['a loser that fails', (step) => Promise.race([nested(1, () => step('Slow')), step('quick')]), 'quick'],
    ['a winner that fails', (step) => Promise.race([step('slow'), step('Quick')]).catch(String), 'RangeError: no'],
    ['a shield', (step, flow) => Promise.race([step('slow'), flow.shield(() => step('quick'))]), 'quick'],
    [
      'a signal, beside a longer branch,',
      async (step) =>
        (await Promise.all([Promise.race([step('slow'), new Promise(() => {})]), step('a').then(() => step('b'))]))[0],
      'slow',
    ],
    ['an iterator', (step) => Promise.race(['slow', 'quick'].values().map(step)), 'quick'],
    [
      'awaits in an executor',
      (step) => new Promise((resolve) => ['slow', 'quick'].forEach(async (name) => resolve(await step(name)))),
      'quick',
    ],
    ['a subclass', (step) => class extends Promise<string> {}.race([step('slow'), step('quick')]), 'quick'],
    ["a library's function", (step) => library.any([step('slow'), nested(0, () => step('quick'))]), 'quick'],
    ['a constructed promise', (step) => firstOf(['slow', 'quick'].map((name) => () => step(name))), 'quick'],
  ])('with %s gives the step that ended first, also in a replay', async (_, program, winner) => {
    expect(await runAndReplay(witness().play(program))).toEqual([winner, winner])
  })

  test("is stuck, before any further effect, if a branch's second step has had to wait for the winner", async () => {
    const { ran, play } = witness()
    const program: Program = (step) =>
      Promise.race([step('authorize').then(() => step('capture')), step('slow')]).then(() => step('report'))
    const { problem } = await endOf(play(program), 'stuck')
    expect(problem).toMatch(/'capture' \(waves\.test\.ts\S*:\d+\).*first: true/)
    expect(ran).toEqual(['authorize', 'slow'])
  })

  test('is stuck if a step for a deadline has delayed the rival of its second race', async () => {
    const { ran, play } = witness()
    const program: Program = async (step) => {
      const deadline = step('slow')
      for (const name of ['reserve', 'pay']) await Promise.race([step(name), deadline])
      await step('report')
    }
    expect((await endOf(play(program), 'stuck')).problem).toMatch(/'pay'.*first: true/)
    expect(ran).toEqual(['reserve', 'slow'])
  })

  test.each([
    'c=>new Promise((r,j)=>c.forEach(f=>f().then(r,j)))',
    'c=>new Promise(r=>c.forEach(async f=>r(await f())))',
    'c=>{let d=Promise.withResolvers();for(let p of c.map(f=>f()))Promise.resolve(p).then(d.resolve);return d.promise}',
    'c=>new Promise(r=>setImmediate(()=>c.forEach(f=>f().then(r))))',
    'c=>new(class extends Promise{})(r=>c.forEach(f=>f().then(r)))',
    'c=>({then(r,j){Promise.all(c.map(async f=>r(await f()))).catch(j)}})',
    'c=>({then:r=>c.forEach(f=>f().then(r))})',
    'c=>({then:r=>c.forEach(async f=>r(await f()))})',
  ])('by hand gives the step that ended first: %s', async (code) => {
    const program: Program = (step) => compiled(code)(['slow', 'quick'].map((name) => () => step(name)))
    expect(await runAndReplay(witness().play(program))).toEqual(['quick', 'quick'])
  })

  test("is stuck if a plain timer's error leaves its step running beside a wait", async () => {
    const held = gate()
    const { problem } = await endOf(async (flow) => {
      const timeout = new Promise((_, reject) => setTimeout(reject, 1, new RangeError('late')))
      await Promise.race([flow.step('work', () => held.pass()), timeout]).catch(String)
      const waiting = flow.sleep('pause', DAY)
      held.open()
      await waiting
    }, 'stuck')
    expect(problem).toMatch(/'pause'.*overlaps 'work'/)
  })

  test('is stuck if it begins after the wave of its steps', async () => {
    const program: Program = async (step) => {
      const rivals = [step('slow'), step('quick')]
      await step('slow log').then(() => step('log'))
      return await Promise.race(rivals)
    }
    expect((await endOf(witness().play(program), 'stuck')).problem).toMatch(/race.*\(waves\.test.*first: true/)
  })

  test('that only limits how many uneven tasks run keeps their results apart', async () => {
    const results = await runAndReplay(async (flow) => {
      const task = (i: number) => Array.fromAsync(range(1 + (i % 3)), () => flow.step('s', () => delay((7 * i) % 5, i)))
      const running = new Set<Promise<unknown>>()
      const done: number[][] = []
      for (const i of range(10)) {
        const one: Promise<unknown> = task(i).then((values) => {
          running.delete(one)
          done[i] = values
        })
        if (running.add(one).size === 3) await Promise.race(running)
      }
      await Promise.all(running)
      return done.flat().join('')
    })
    expect(results).toEqual(['0112223445556778889', '0112223445556778889'])
  })
})

describe('a failure that nothing awaits', () => {
  const forget = (step: Do) => void nested(0, () => step('Pay'))

  // Vitest fails the file on any unhandled rejection, as a server's own listener would end its process.
  test.each<[string, (step: Do) => void, (flow: Flow) => unknown]>([
    ['a return', forget, () => {}],
    ['a sleep', forget, (flow) => flow.sleep('rest', DAY)],
    ['a restart', forget, (flow) => flow.restart()],
    ['a return, without a function around the step', (step) => void step('Pay'), () => {}],
    ['a return, after Array.fromAsync', (step) => void nested(0, () => Array.fromAsync(['Pay'], step)), () => {}],
    [
      'a return, after a thenable',
      (step) => void (async () => await step(await { then: (give: (name: string) => void) => give('Pay') }))(),
      () => {},
    ],
    ['a return, after a finally', (step) => void step('Pay').finally(() => step('log')), () => {}],
    [
      'a return, after an await of a value',
      (step) => void (async () => await step(await ('Pay' as never)))(),
      () => {},
    ],
  ])('makes the run stuck at %s', async (_, begin, then) => {
    const program: Program = async (step, flow) => {
      begin(step)
      await step('mark')
      return await then(flow)
    }
    const { problem } = await endOf(witness().play(program), 'stuck')
    expect(problem).toMatch(/'Pay' \(waves\.test\.ts\S*:\d+\).*RangeError.*forEach/)
  })

  test.each<[string, (step: Do) => Promise<unknown>]>([
    ['Array.fromAsync', (step) => Array.fromAsync(['a', 'Pay'], step)],
    [
      'for await',
      async (step) => {
        for await (const name of ['a', 'Pay'].map(step)) expect(name).toBe('a')
      },
    ],
    [
      'a stack of disposals',
      (step) => {
        const stack = new AsyncDisposableStack()
        for (const name of ['Pay', 'Refund']) stack.defer(() => step(name).then(() => {}))
        return stack.disposeAsync()
      },
    ],
  ])('is none if %s passes it to a catch', async (_, body) => {
    const program: Program = (step) => body(step).catch(() => 'caught')
    expect((await endOf(witness().play(program), 'done')).result).toBe('caught')
  })

  test('makes the run stuck if a timer has begun it during another step', async () => {
    const held = gate()
    const { problem } = await endOf(async (flow) => {
      const running = flow.step('wait', () => held.pass())
      await (held.arrived > 0 ? Promise.resolve() : delay(50))
      ;['pay'].forEach(async (name) => await flow.step(name, fail, ONCE))
      held.open()
      await running
    }, 'stuck')
    expect(problem).toMatch(/'pay'.*RangeError.*forEach/)
  })

  test('is none if the code awaits it later, even while a step runs', async () => {
    const held = gate()
    const { result, log } = await endOf(async (flow) => {
      const early = nested(0, () => flow.step('a', fail, ONCE))
      await flow.step('b', () => {})
      const running = flow.step('c', () => held.pass())
      await held.untilArrived()
      const all = Promise.allSettled([early, running])
      held.open()
      return (await all).map(({ status }) => status)
    }, 'done')
    expect([result, log]).toEqual([['rejected', 'fulfilled'], []])
  })
})

describe('quick steps of one name', () => {
  async function replayWith(name: (i: number) => string, secondOrder: number[], status: 'done' | 'stuck') {
    const orders = [range(3), secondOrder]
    const job = declare('job', async (flow) => {
      const order = orders.shift() ?? secondOrder
      const save = async (i: number) => {
        await delay(1 + 60 * order[i]!)
        return await flow.step(name(i), () => i)
      }
      const saved = await Promise.all(range(3).map(save))
      await flow.sleep('rest', 1)
      return saved
    })
    const { act, log } = await serve([job], { replay: true })
    await act(() => job.get('1').start())
    return { ...(await act(() => until(job.get('1'), status))), log }
  }

  test('get a warning if timers decide their order', async () => {
    const { result, log } = await replayWith(() => 's', range(3), 'done')
    expect([result, log]).toEqual([range(3), [expect.stringMatching(/steps 's' \(waves\.test.*swap.*its own name/)]])
  })

  test('make the run stuck if a replay would swap their results', async () => {
    expect((await replayWith(() => 's', [1, 0, 2], 'stuck')).problem).toMatch(/steps 's' \(waves\.test.*would swap/)
  })

  test('can come in any order once each has its own name', async () => {
    expect(await replayWith((i) => `s${i}`, [2, 1, 0], 'done')).toMatchObject({ result: range(3), log: [] })
  })

  test('get no warning in one branch that waits between them', async () => {
    const poll = async (flow: Flow, name: string) => {
      for (const _ of range(3)) await delay(2).then(() => flow.step(name, () => {}))
    }
    const both = (flow: Flow) => poll(flow, 'a').then(() => Promise.all([poll(flow, 'b'), poll(flow, 'c')]))
    expect((await endOf(both, 'done')).log).toEqual([])
  })
})

import { AsyncLocalStorage } from 'node:async_hooks'
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer, get, type IncomingMessage, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text as readText } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { gzipSync } from 'node:zlib'
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { currentSignal, entity, type Flow, type Self, sleep, type WorkflowRun } from '../../index.ts'
import { checkWorkflows, type CheckWorkflowsOptions, fakeClock, WorkflowCheckFailed } from '../../testing/index.ts'
import { DAY, declare, until } from '../durable/workflow/support.ts'
import { watchLeftovers } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'

type Body = (flow: Flow) => Promise<unknown>
type Options = Partial<CheckWorkflowsOptions>

const charges = new Set<string>()
const ship = declare('ship', (flow) => flow.step('send', () => 'sent'))
const charge: Body = (flow) => flow.step('charge', ({ id }) => void charges.add(id))
const refund: Body = (flow) => flow.step('refund', () => charges.clear())

beforeEach(() => watchLeftovers())

async function succeeds(run: WorkflowRun): Promise<boolean> {
  const [{ status }] = await Promise.allSettled([run.result()])
  return status === 'fulfilled'
}

/** Checks a scenario that starts one run with a random key. */
function check(body: Body, options: Options = {}, then: (run: WorkflowRun) => unknown = succeeds) {
  const order = declare('order', body)
  const modules = [order, ship, ...(options.modules ?? [])]
  return checkWorkflows({ timeoutMs: deadline(10_000), logLevel: 'error', ...options, modules }, async () => {
    const run = order.get(randomUUID())
    charges.clear()
    await run.start()
    await then(run)
  })
}

function checkOrder(parts: { before?: Body; pay?: Body; undo?: Body }, options: Options = {}) {
  const { pay = charge, undo = (flow) => flow.shield(() => refund(flow)) } = parts
  const body: Body = async (flow) => {
    await parts.before?.(flow)
    try {
      await pay(flow)
      await flow.sleep('cool-off', 3 * DAY)
      await flow.call(flow.key, ship)
    } catch (error) {
      await undo(flow)
      throw error
    }
  }
  return check(body, options, async (run) => {
    const isShipped = await succeeds(run)
    expect(charges.size).toBe(isShipped ? 1 : 0)
  })
}

async function failureOf(checking: Promise<unknown>): Promise<WorkflowCheckFailed> {
  const failure = await checking.catch((error: unknown) => error)
  expect(failure).toBeInstanceOf(WorkflowCheckFailed)
  return failure as WorkflowCheckFailed
}

async function serve(answer: RequestListener) {
  const server = createServer(answer).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections()
      await server[Symbol.asyncDispose]()
    },
  }
}

describe('faults', () => {
  const withoutKey: Body = (flow) => flow.step('charge', () => void charges.add(randomUUID()))

  test('a correct order withstands each fault of each run', async () => {
    expect((await checkOrder({})).faults).toEqual([
      'a lasting failure of charge#1 in order',
      'a cancel before charge#1 in order',
      'a crash after the effect of charge#1 in order',
      'a cancel after the effect of charge#1 in order',
      'a lasting failure after the effect of charge#1 in order',
      'a cancel at the wait cool-off#1 in order',
      'a lasting failure of send#1 in order > ship',
      'a cancel before send#1 in order > ship',
      'a crash after the effect of send#1 in order > ship',
      'a cancel after the effect of send#1 in order > ship',
      'a lasting failure after the effect of send#1 in order > ship',
    ])
  })

  test('a charge without an idempotency key is reported with its cause, its tree and the option that repeats it', async () => {
    const { fault, message, cause } = await failureOf(checkOrder({ pay: withoutKey }))
    expect(fault).toBe('a crash after the effect of charge#1 in order')
    expect(cause).toMatchObject({ actual: 2, expected: 1 })
    expect(message).toMatch(/step charge: done, attempt 2\n[^]*step send: done/)
    expect(message).toContain(`only: '${fault}'`)
    await expect(checkOrder({ pay: withoutKey }, { only: fault! })).rejects.toMatchObject({ fault })
    expect(await checkOrder({}, { only: fault! })).toEqual({ faults: [fault] })
  })

  test('a failure finds a missing refund', async () => {
    const { fault } = await failureOf(checkOrder({ undo: async () => {} }, { faults: ['failure'] }))
    expect(fault).toBe('a lasting failure of send#1 in order > ship')
  })

  test.each(['charge', 'cool-off', 'send#1'])('a cancel at %s finds a refund outside a shield', async (step) => {
    const { fault } = await failureOf(checkOrder({ undo: refund }, { steps: [step] }))
    expect(fault).toMatch(new RegExp(`^a cancel .* ${step}`))
  })

  test('a cancel finds a charge before the try, if it can be aborted', async () => {
    const before: Body = (flow) => flow.step('charge', ({ id }) => currentSignal().aborted || void charges.add(id))
    const { fault } = await failureOf(checkOrder({ before, pay: async () => {} }))
    expect(fault).toBe('a cancel after the effect of charge#1 in order')
  })

  test('a lost answer finds any charge before the try', async () => {
    const { fault } = await failureOf(checkOrder({ before: charge, pay: async () => {} }))
    expect(fault).toBe('a lasting failure after the effect of charge#1 in order')
  })

  test.each([DAY, () => DAY])('a step keeps its delay of %s until its answer is lost', async (delayMs) => {
    const statuses: string[] = []
    const body: Body = (flow) =>
      flow.step('flaky', ({ attempt }) => attempt > 1 || Promise.reject(new Error('busy')), { delayMs })
    await check(body, { faults: ['lost-answer'] }, async (run) => {
      await sleep(DAY / 2)
      statuses.push((await run.read()).status)
      await succeeds(run)
      statuses.push((await run.read()).status)
    })
    expect(statuses).toEqual(['waiting', 'done', 'waiting', 'failed'])
  })

  test('steps and waits with generated names get their faults, in whatever order they begin', async () => {
    const failed: string[] = []
    let plays = 0
    const body: Body = async (flow) => {
      const branches = [() => flow.step(`a ${flow.key}`, () => 'a'), () => flow.step(`b ${flow.key}`, () => 'b')]
      await flow.sleep(flow.key, DAY)
      await Promise.all((plays === 1 ? branches : branches.toReversed()).map((branch) => branch()))
    }
    const { faults } = await check(body, { faults: ['failure', 'cancel'] }, async (run) => {
      plays += 1
      await run.result().catch((error: Error) => failed.push(/step '(.) /.exec(error.message)?.[1] ?? ''))
    })
    expect(faults).toContain('a cancel at the wait sleep 1 in order')
    expect(failed.join('')).toBe('ab')
  })

  test('the fault of a step with a generated name can be played again', async () => {
    const pay: Body = async (flow) => {
      const invoice = await flow.step('invoice', () => randomUUID())
      await flow.step(invoice, () => void charges.add(randomUUID()))
    }
    const { fault } = await failureOf(checkOrder({ pay }, { faults: ['crash'] }))
    expect(fault).toBe('a crash after the effect of step 2 in order')
    await expect(checkOrder({ pay }, { only: fault! })).rejects.toMatchObject({ fault })
  })

  test('a step with endless attempts never fails for good', async () => {
    const body: Body = (flow) => flow.step('sure', () => 1, { attempts: Infinity }).then(() => charge(flow))
    expect((await check(body, { faults: ['failure', 'lost-answer'] })).faults).toEqual([
      'a lasting failure of charge#1 in order',
      'a lasting failure after the effect of charge#1 in order',
    ])
  })

  test('faults reach steps together, limited children and later rounds, whose calls of entities commit once', async () => {
    function add(self: Self<number>): void {
      self.state += 1
    }
    const counters = entity({ url: import.meta.url }, 'tally', { add }, { initial: () => 0 })
    const count = () => counters.get('all').run(add)
    const limited = declare('limited', (flow) => Promise.all([flow.step('a', count), flow.step('b', count)]), {
      limits: { atOnce: 1, perMinute: 1 },
    })
    const rounds = declare('rounds', async (flow, round: number) => {
      await flow.nursery('all', async (nursery) => {
        for (let child = round; child <= 2; child++) await nursery.start(`${child}`, limited)
      })
      if (round === 1) return flow.restart(2)
    })
    const options = { modules: [rounds, limited, counters], steps: ['b'], timeoutMs: deadline(10_000) }
    const { faults } = await checkWorkflows(options, async () => {
      await rounds.get('1').start(1)
      const isDone = await succeeds(rounds.get('1'))
      expect(await counters.get('all').read()).toSatisfy((total: number) => (isDone ? total === 6 : total <= 6))
    })
    expect(faults).toHaveLength(15)
    expect(faults).toContain('a crash after the effect of b#1 in rounds > limited[2], round 2')
  })
})

describe('replays', () => {
  const BRANCHES: Record<string, (flow: Flow, isRare: boolean) => Promise<unknown>> = {
    'another step': (flow, isRare) => flow.step(isRare ? 'a' : 'b', () => 'x'.repeat(5_000)),
    'a further step at the end': async (flow, isRare) => isRare && (await charge(flow)),
    'an error': async (_, isRare) => isRare && Promise.reject(new Error('rare')),
  }
  test.each(Object.keys(BRANCHES))('a rare branch to %s is found, also after the run was deleted', async (name) => {
    let calls = 0
    const body: Body = (flow) => BRANCHES[name]!(flow, ++calls === 50)
    const { message } = await failureOf(check(body, { faults: [] }, () => sleep(8 * DAY)))
    expect(message).toContain('in a replay of order')
  })

  const yearOf = (time: number): number => new Date(time).getUTCFullYear()
  const hourOf = (time: number): number => new Date(time).getUTCHours()
  const CLOCK_READS: Record<string, (start: number) => boolean> = {
    'a deadline in five years': (start) => Date.now() < start + 5 * 365 * DAY,
    'the weekday': (start) => new Date().getUTCDay() === (new Date(start).getUTCDay() + 3) % 7,
    'a duration': () => Math.abs(Date.now() - Date.now()) > DAY,
    'Temporal.Now.instant': (start) => Temporal.Now.instant().epochMilliseconds < start + 365 * DAY,
    'Temporal.Now.zonedDateTimeISO': (start) => Temporal.Now.zonedDateTimeISO().year > yearOf(start) + 1,
    'Temporal.Now.plainDateTimeISO': (start) => Temporal.Now.plainDateTimeISO().year > yearOf(start) + 1,
    'Temporal.Now.plainDateISO': (start) => Temporal.Now.plainDateISO('Asia/Tokyo').year > yearOf(start) + 1,
    'Temporal.Now.plainTimeISO': (start) => (Temporal.Now.plainTimeISO('UTC').hour + 24 - hourOf(start)) % 24 > 2,
  }
  test.each(Object.keys(CLOCK_READS))('a branch on %s is found', async (name) => {
    const body: Body = async (flow) => CLOCK_READS[name]!(flow.now()) && (await charge(flow))
    expect((await failureOf(check(body, { faults: [] }))).message).toMatch(/in a replay[^]*flow\.now/)
  })

  test("a branch on a test runner's fake Date is found", async () => {
    vi.useFakeTimers({ toFake: ['Date'], now: new Date('2030-01-01') })
    onTestFinished(() => void vi.useRealTimers())
    const body: Body = async (flow) => new Date() < new Date('2030-02-01') && (await charge(flow))
    expect((await failureOf(check(body, { faults: [] }))).message).toContain('in a replay')
  })

  test('dates that choose no path pass, and code outside a replay keeps its time', async () => {
    const outside = AsyncLocalStorage.snapshot()
    const body: Body = async (flow) => {
      const stored = await flow.step('read', () => new Date())
      expect([stored instanceof Date, stored.constructor === Date]).toEqual([true, true])
      expect(outside(() => Date.now()) - stored.getTime()).toBeLessThan(DAY)
      expect(outside(() => Temporal.Now.instant()).epochMilliseconds - stored.getTime()).toBeLessThan(DAY)
      for (let day = 1; day <= 12; day++) await flow.sleep('day', new Date(Date.now() + day * DAY))
    }
    await check(body, { faults: [] })
  })

  test('Date and Temporal.Now are restored, also if a replay hangs', async () => {
    const now = Object.getOwnPropertyDescriptors(Temporal.Now)
    const original = Date
    const body: Body = async (flow) => Date.now() > flow.now() + DAY && (await new Promise(() => {}))
    expect((await failureOf(check(body, { timeoutMs: deadline(300) }))).message).toContain('the replays')
    expect(Date).toBe(original)
    expect(new Date().constructor).toBe(original)
    expect(Object.getOwnPropertyDescriptors(Temporal.Now)).toEqual(now)
  })

  test('a step that passes an entity another value in each attempt is found', async () => {
    const add = (self: Self<string[]>, id: string) => self.state.push(id)
    const lists = entity(import.meta, 'list', { add }, { initial: (): string[] => [] })
    const body: Body = (flow) => flow.step('add', () => lists.get('1').run(add, randomUUID()))
    const { message } = await failureOf(check(body, { modules: [lists], faults: ['crash'] }))
    expect(message).toMatch(/a crash after the effect of add[^]*list#add with other arguments/)
  })

  test('a stuck run is a finding, although the scenario does not wait for it', async () => {
    const body: Body = async (flow) => {
      await flow.step('slow', () => delay(20))
      await Promise.all([flow.sleep('a', 1), flow.sleep('b', 1)])
    }
    expect((await failureOf(check(body, {}, () => {}))).message).toContain('order is stuck')
  })
})

describe('time', () => {
  const approval: Body = (flow) => flow.receive('approval', { timeoutMs: DAY })

  test('skips through the sleep of a step, but not past its work', async () => {
    const work = () => once(AbortSignal.timeout(50), 'abort').then(() => sleep(1_800_000))
    await check(
      (flow) => flow.step('work', work, { attempts: 1 }),
      { faults: ['crash'] },
      async (run) => expect(await succeeds(run)).toBe(true),
    )
  })

  test("waits for the scenario's real work, also beside a pending result", async () => {
    await using server = await serve((_, response) => void setTimeout(() => response.end(), 50))
    await check(approval, { faults: [] }, async (run) => {
      await once(AbortSignal.timeout(30), 'abort')
      const outcome = succeeds(run)
      await delay(30)
      await fetch(server.url)
      await promisify(execFile)(process.execPath, ['-e', ''])
      await sleep(DAY / 2)
      await run.signal('approval')
      expect(await outcome).toBe(true)
    })
  })

  const CLIENTS: Record<string, (url: string) => Promise<string>> = {
    fetch: async (url) => await (await fetch(url)).text(),
    'node:http': async (url) => await readText(await new Promise<IncomingMessage>((resolve) => get(url, resolve))),
  }
  // With this timeout, a wait for a body that is over outlasts the test.
  const PATIENT = { faults: [], timeoutMs: DAY }

  test.each(Object.keys(CLIENTS))('waits for a slow body of %s, until it ends or breaks', async (client) => {
    const body = gzipSync('x'.repeat(5_000_000))
    await using server = await serve(({ url }, response) => {
      response.setHeader('content-encoding', 'gzip').flushHeaders()
      setTimeout(() => (url === '/broken' ? response.destroy() : response.end(body)), 100)
    })
    await check(approval, PATIENT, async (run) => {
      const outcome = succeeds(run)
      await CLIENTS[client]!(server.url)
      await expect(CLIENTS[client]!(`${server.url}/broken`)).rejects.toBeInstanceOf(Error)
      await sleep(DAY / 2)
      await run.signal('approval')
      expect(await outcome).toBe(true)
    })
  })

  test('skips beside an endless body, and at once if a step has left it', async () => {
    await using server = await serve((_, response) => response.flushHeaders())
    const open = async () => (await fetch(server.url)).status
    const wait: Body = (flow) => flow.sleep('day', DAY)
    await check((flow) => flow.step('open', open).then(() => wait(flow)), PATIENT)
    await check(wait, { faults: [], timeoutMs: deadline(1_000) }, (run) => open().then(() => run.result()))
  })

  test('waits for a scenario that answers what it watches', async () => {
    const body: Body = (flow) => flow.sleep('first', DAY).then(() => approval(flow))
    await check(body, { faults: [] }, async (run) => {
      for await (const { waitingFor } of run.watch()) if (waitingFor?.type === 'signal') await run.signal('approval')
      expect(await succeeds(run)).toBe(true)
    })
  })

  test('skips for a scenario that polls', async () => {
    await check(approval, { faults: [], mustSucceed: false }, async (run) => {
      expect(await until(run, 'failed')).toMatchObject({ error: { name: 'DeadlineExceeded' } })
    })
  })

  test('a wait that nothing can end is reported with its run', async () => {
    const { message } = await failureOf(check((flow) => flow.receive('never')))
    expect(message).toMatch(/hangs[^]*receive never: waiting/)
  })

  test('a step that hangs is named after timeoutMs', async () => {
    const body: Body = (flow) => flow.step('hang', () => once(currentSignal(), 'abort'))
    expect((await failureOf(check(body, { timeoutMs: deadline(150) }))).message).toContain('the step hang#1 of order')
  })

  test('an endless run is reported after timeoutMs', async () => {
    const body: Body = (flow) => flow.sleep('day', DAY).then(() => flow.restart())
    expect((await failureOf(check(body, { timeoutMs: 200 }))).message).toContain('timeoutMs')
  })
})

describe('a check that proves nothing fails', () => {
  test('without a run', async () => {
    expect((await failureOf(checkWorkflows({ modules: [ship] }, () => {}))).message).toContain('no run')
  })

  test('if its run always fails, although a child succeeds, unless that is meant', async () => {
    const body: Body = (flow) => flow.call('ship', ship).then(() => Promise.reject(new Error('a typo')))
    expect((await failureOf(check(body))).message).toMatch(/mustSucceed[^]*a typo/)
    expect((await check(body, { faults: ['crash'], mustSucceed: false })).faults).toHaveLength(1)
  })

  test('if its run is left before the end of its first round', async () => {
    const body: Body = (flow) => flow.sleep('day', DAY).then(() => flow.restart())
    expect((await failureOf(check(body, {}, () => {}))).message).toContain('mustSucceed')
    await check(body, { faults: [] }, () => sleep(1.5 * DAY))
  })

  test('if a play does not reach its fault', async () => {
    let plays = 0
    const body: Body = async (flow) => ((await flow.step('isFirst', () => ++plays === 1)) ? charge(flow) : refund(flow))
    const { message } = await failureOf(check(body, { faults: ['crash'] }))
    expect(message).toMatch(/not tried[^]*charge#1/)
  })

  test('and blames no fault if a mock is not reset', async () => {
    let plays = 0
    const checking = check(charge, {}, (run) => succeeds(run).then(() => expect(++plays).toBe(1)))
    await expect(checking).rejects.toMatchObject({ fault: undefined, message: expect.stringContaining('reset') })
  })

  test.each([
    [{ steps: ['chrage'] }, /'chrage'[^]*'charge'/],
    [{ steps: [] }, /no fault/],
    [{ only: 'a flood' }, /'a flood'[^]*charge#1/],
    [{ faults: ['flood'] }, /crash, failure, lost-answer, cancel/],
  ])('with the option %j', async (options, text) => {
    const refusal = { name: 'InvalidArgument', message: expect.stringMatching(text) }
    await expect(check(charge, options as Options)).rejects.toMatchObject(refusal)
  })

  test('beside a fake clock', async () => {
    const clock = fakeClock()
    onTestFinished(() => clock[Symbol.dispose]())
    await expect(check(charge)).rejects.toThrow('remove fakeClock()')
  })
})

test("it works in Node's test runner, and logs none of its faults", async () => {
  const file = join(import.meta.dirname, 'fixtures/checked-order.ts')
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [file])
  expect(stdout).toContain('43 faults')
  expect(stderr).not.toContain('long-order')
})

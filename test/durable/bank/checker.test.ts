// The bank test is worth only as much as its checks, so they meet small histories that are known to be good or bad.
import { describe, expect, test } from 'vitest'
import { pick, seeded, wholeBetween } from '../../simulator/rng.ts'
import type { Account } from './fixtures/accounts.ts'
import type { Bill, Run, Tick } from './fixtures/bills.ts'
import type { Call, FunctionName } from './fixtures/teller.ts'
import { audit } from './support/audit.ts'
import { type Operation, whyNotLinearizable } from './support/linearizable.ts'
import { auditTimers, type TimerHistory } from './support/timer-audit.ts'

describe('the search for a linearization', () => {
  /** `0-3 a>b` is a write, `0-3 a` a read, and `0- a>b` has no answer. The register begins as `_`. */
  const parse = (history: string): Operation[] =>
    history.split(', ').map((name) => {
      const [invoked, answered, before = '', after = before] = name.split(/[- >]/)
      return { name, invoked: Number(invoked), answered: answered === '' ? Infinity : Number(answered), before, after }
    })

  test.each([
    ['reads on both sides of a write that they overlap', '0-9 _>a, 1-2 _, 3-4 a'],
    ['an unanswered write that lands late', '0- _>a, 5-6 _, 7-8 a'],
    ['a value that returns, where the first choice is wrong', '0-5 _>a, 0-6 _>b, 0-7 b>_, 8-9 a'],
  ])('accepts %s', (_, history) => {
    expect(whyNotLinearizable(parse(history), '_')).toBeUndefined()
  })

  test.each([
    ['a stale read', '0-1 _>a, 2-3 _'],
    ['a read from the future', '0-1 a, 2-3 _>a'],
    ['reads that go back during a write', '0-9 _>a, 1-2 a, 3-4 _'],
    ['a lost update', '0-3 _>a, 1-2 _>b'],
    ['writes against the order of time', '2-3 _>a, 0-1 a>b'],
    ['a value that nobody wrote', '0-1 _>a, 0-9 b'],
    ['a value that survives its delete', '0-1 _>a, 2-3 a>_, 4-5 a'],
  ])('rejects %s', (_, history) => {
    expect(whyNotLinearizable(parse(history), '_')).toMatch(/no order leads there/)
  })

  test('agrees with trying every order', () => {
    const hasOrder = (open: Operation[], value: string): boolean =>
      open.length === 0 ||
      open.some(
        (next, i) =>
          next.before === value &&
          open.every(({ answered }) => answered >= next.invoked) &&
          hasOrder(open.toSpliced(i, 1), next.after),
      )
    const random = seeded(1)
    const verdicts = Array.from({ length: 3_000 }, () => {
      const history = Array.from({ length: 6 }, () => {
        const invoked = wholeBetween(random, 0, 6)
        const answered = invoked + pick(random, [0, 2, 5, Infinity])!
        return { name: '', invoked, answered, before: pick(random, ['_', 'a'])!, after: pick(random, ['_', 'a'])! }
      })
      expect([history, whyNotLinearizable(history, '_') === undefined]).toEqual([history, hasOrder(history, '_')])
      return hasOrder(history, '_')
    })
    expect(new Set(verdicts).size).toBe(2)
  })
})

describe('the audit', () => {
  /** A call to `ada` about 5 cents, which lasts from `at` to `at + 1`. Without `seen`, it has no answer. */
  function call(fn: FunctionName, id: string, at: number, seen?: [string, number], threw = false): Call {
    const begun = { serial: id, key: 'ada', fn, order: { id, cents: 5, to: 'bob', ms: 0 }, invoked: at, timeoutMs: 1 }
    if (seen === undefined) return begun
    const outcome = threw ? 'threw' : 'returned'
    return { ...begun, end: { at: at + 1, outcome, seen: { last: seen[0], cents: seen[1] } } }
  }
  const account = (cents: number, ...journal: string[]): Account => ({ cents, journal })
  const paid = call('deposit', 'a', 0, ['', 0])
  const moved = call('transfer', 'b', 2, ['a', 5])
  const scheduled = call('schedule', 'a', 0, ['', 0])

  test.each<[string, Call[], Record<string, Account>, string[]]>([
    ['a transfer', [paid, moved], { ada: account(0, 'a', 'b'), bob: account(5, 'b/sent') }, []],
    ['an unanswered call without effect', [call('deposit', 'a', 0)], {}, []],
    ['an unanswered call with effect', [call('deposit', 'a', 0)], { ada: account(5, 'a') }, []],
    ['a lost call', [paid], {}, ['lost']],
    ['a doubled call', [call('deposit', 'a', 0)], { ada: account(10, 'a', 'a') }, ['doubled']],
    ['a lost send', [paid, moved], { ada: account(0, 'a', 'b') }, ['lost', 'money does not add up']],
    ['a lost timer', [scheduled], { ada: account(0, 'a') }, ['lost']],
    ['a stale read', [paid, call('read', 'b', 2, ['', 0])], { ada: account(5, 'a') }, ['not linearizable']],
    ['a stale error', [paid, call('fail', 'b', 2, ['', 0], true)], { ada: account(5, 'a') }, ['not linearizable']],
    ['two results of one id', [paid, call('deposit', 'a', 2, ['a', 5])], { ada: account(5, 'a') }, ['wrong answer']],
    ['a wrong balance', [paid], { ada: account(6, 'a') }, ['wrong state', 'money does not add up']],
    [
      'a cleared timer that fired',
      [scheduled, call('unschedule', 'b', 2, ['a', 0])],
      { ada: account(5, 'a', 'b', 'a/timer') },
      ['took effect without cause'],
    ],
    [
      'a call that threw and committed',
      [call('deposit', 'a', 0), call('transfer', 'b', 2, ['', 0], true)],
      { ada: account(0, 'a', 'b'), bob: account(5, 'b/sent') },
      ['took effect without cause'],
    ],
  ])('judges %s', (_, calls, accounts, laws) => {
    expect(Object.keys(audit(calls, { accounts, archives: {}, ledgers: {} }))).toEqual(laws)
  })
})

describe('the audit of timers', () => {
  const bill: Bill = { id: 'a', fn: 'collect', failures: 1 }
  const run = (fn: Run['fn'], attempt: number, rest?: Partial<Run>): Run => ({
    id: 'a',
    fn,
    attempt,
    callId: 'x',
    ...rest,
  })
  const ticksAt = (...seconds: number[]): Tick[] => seconds.map((at) => ({ scheduledAt: at * 1_000, ranAt: 9_000 }))
  const writeOffAfter = (attempt: number): Run => run('writeOff', 1, { lastError: `declined in attempt ${attempt}` })
  const paid = run('collect', 2)
  /** Version 1 runs at even seconds. */
  const good: TimerHistory = {
    issued: [bill],
    runs: [],
    ends: [paid],
    parked: [],
    ticks: ticksAt(1, 2, 6),
    deployed: { version: 1, at: 2_500 },
    calmAt: 5_000,
  }
  const reminder = { issued: [{ ...bill, fn: 'remind' as const }], ends: [], parked: [run('remind', 2)] }

  test.each<[string, Partial<TimerHistory>, string[]]>([
    ['a success whose first commit was refused', { runs: [run('collect', 1), paid, paid] }, []],
    ['an otherwise that is retried', { runs: [writeOffAfter(2)], ends: [run('writeOff', 3)] }, []],
    ['parked work', reminder, []],
    ['dropped work', { runs: [paid], ends: [] }, ['never ended']],
    ['two successes', { ends: [paid, paid] }, ['ended twice']],
    ['a success and an otherwise', { ends: [paid, writeOffAfter(2)] }, ['ended twice']],
    ['a doubled otherwise', { ends: [writeOffAfter(2), writeOffAfter(2)] }, ['ended twice']],
    ['a success that stays parked', { ...reminder, ends: [run('remind', 2)] }, ['ended twice']],
    ['a run of a send that never committed', { issued: [], runs: [paid], ends: [] }, ['ran without cause']],
    ['a failure that committed', { ends: [run('collect', 1)] }, ['wrong ending']],
    ['parking instead of otherwise', { ends: [], parked: [paid] }, ['wrong ending']],
    ['otherwise instead of parking', { ...reminder, ends: [writeOffAfter(2)], parked: [] }, ['wrong ending']],
    ['an early otherwise', { ends: [writeOffAfter(1)] }, ['given up early']],
    ['early parking', { ...reminder, parked: [run('remind', 1)] }, ['given up early']],
    ['an attempt after the last', { runs: [run('collect', 3)] }, ['too many attempts']],
    ['a retry with a new callId', { runs: [run('collect', 1, { callId: 'y' })] }, ['callId changed']],
    [
      'an otherwise with a new callId',
      { runs: [paid], ends: [run('writeOff', 1, { callId: 'y' })] },
      ['callId changed'],
    ],
    [
      'two sends with one callId',
      { issued: [bill, { ...bill, id: 'b' }], ends: [paid, { ...paid, id: 'b' }] },
      ['callId shared'],
    ],
    ['two runs for one time', { ticks: ticksAt(2, 6, 2) }, ['schedule doubled']],
    ['a run before its time', { ticks: ticksAt(10) }, ['schedule ran early']],
    ['a run by the old schedule', { ticks: ticksAt(3, 6) }, ['schedule ignored a deploy']],
    ['a schedule that a fault has stopped', { ticks: ticksAt(1, 2) }, ['schedule stopped']],
  ])('judges %s', (_, changes, laws) => {
    expect(Object.keys(auditTimers({ ...good, ...changes }))).toEqual(laws)
  })
})

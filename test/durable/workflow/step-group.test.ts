// Pins the tables in step-group.ts and older-orders.ts. Stored runs replay by these turns and orders.
import { afterEach, expect, test, vi } from 'vitest'
import type { Definition } from '../../../durable/kind/workflow-definition.ts'
import { Journal, type OperationResult } from '../../../durable/workflow/format/journal.ts'
import { newRun, RUN_SCOPE } from '../../../durable/workflow/format/run.ts'
import { never } from '../../../durable/workflow/replay/effects.ts'
import type { PromiseWatch } from '../../../durable/workflow/replay/promise-watch.ts'
import { Replay } from '../../../durable/workflow/replay/replay.ts'
import { StepGroup } from '../../../durable/workflow/replay/step-group.ts'
import { Steps } from '../../../durable/workflow/replay/steps.ts'

/** The journal's steps, by name. A step with an `order` comes after an order mark. */
type Stored = Record<string, OperationResult>

const error = new Error('declined')

afterEach(() => void vi.restoreAllMocks())

/** New steps succeed without a turn of the event loop. `changes.added` has the step `added`. */
function setUp(stored: Stored) {
  const journal = new Journal(never, '')
  for (const [name, result] of Object.entries(stored))
    journal.operations.set(`${name}#1`, { type: 'step', id: `${name}#1`, at: 0, ms: 0, ...result })
  const changes: Partial<Definition> = { added: new Map([['added', 1]]), removed: new Set() }
  const replay = new Replay(changes as Definition, journal, newRun())
  const watch: Partial<PromiseWatch> = { outside: (work) => work(), recordAnswer() {} }
  const steps = new Steps(replay, watch as PromiseWatch, {
    untilEarlierOperations: async () => {},
    async run(group) {
      for (const step of group.steps) step.result ??= { value: 1 }
    },
    replayMismatch: (problem) => Promise.reject(new Error(problem)),
    refuse() {},
    warn() {},
    onResult() {},
    onAnswer() {},
    skipReplacement: () => undefined,
  })
  const call = (name: string): Promise<OperationResult> => {
    const id = `${name}#1`
    const operation = { type: 'step', id, keyId: id, scopes: [RUN_SCOPE] } as const
    const code = { name, fn() {}, site: undefined }
    return new Promise((answer) => steps.add({ operation, code, answer, result: replay.take(id) }))
  }
  return { steps, call }
}

/** Returns the phases that groups enter during some work, and the turns of the event loop that it takes. */
async function observe(work: () => unknown): Promise<{ phases: string; turns: number }> {
  const { mock } = vi.spyOn(StepGroup.prototype, 'tryEnter')
  let turns = 0
  let timer = setImmediate(function count() {
    turns += 1
    timer = setImmediate(count)
  })
  await work()
  clearImmediate(timer)
  return { phases: mock.calls.filter((_, at) => mock.results[at]!.value).join(' '), turns }
}

test.each<[title: string, stored: Stored, lastWave: string[], step: string, phases: string, turns: number]>([
  ['a new step', {}, [], 'x', 'yielding running answering', 0],
  ['a new step after several', {}, ['a', 'b'], 'x', 'yielding running answering', 0],
  ['a new step after a failure', { a: { error } }, ['a'], 'x', 'yielding running answering', 1],
  ['a stored step', { x: {} }, [], 'x', 'answering', 0],
  ['a stored step after several', { a: {}, b: {}, x: {} }, ['a', 'b'], 'x', 'aligning answering', 1],
  ['a stored step after a failure', { a: { error }, x: {} }, ['a'], 'x', 'yielding answering', 1],
  ['a stored step after the order mark', { x: { order: 'ends' } }, [], 'x', 'yielding answering', 0],
  [
    'a stored step after the order mark and a failure among several',
    { a: { order: 'ends' }, b: { order: 'ends', error }, x: { order: 'ends' } },
    ['a', 'b'],
    'x',
    'yielding aligning answering',
    2,
  ],
  ['an added step before a stored step', { x: {} }, [], 'added', 'yielding aligning matching answering', 1],
])('%s keeps its phases and turns', async (_, stored, lastWave, step, phases, turns) => {
  const { call } = setUp(stored)
  await Promise.all(lastWave.map(call))
  expect(await observe(() => call(step))).toEqual({ phases, turns })
})

test('a stored group is answered only when the code has called all its steps', async () => {
  const group = ['a#1', 2, 60_000] as const
  const { call } = setUp({ a: { group }, b: { group } })
  const seen = observe(() => call('a'))
  setImmediate(() => void call('b'))
  expect(await seen).toEqual({ phases: 'gathering answering', turns: 1 })
})

test('a new step skips running once the function has thrown', async () => {
  const { steps, call } = setUp({})
  steps.hasFunctionThrown = true
  expect(await observe(() => call('x'))).toEqual({ phases: 'yielding answering', turns: 0 })
})

test('an abandoned group is neither run nor answered', async () => {
  const { steps, call } = setUp({})
  void call('x')
  steps.abandon()
  expect(await observe(() => steps.ended)).toEqual({ phases: 'yielding', turns: 0 })
})

// The steps are called as a to e, and have ended as e to a. A space means that the code has time to react.
test.each<[title: string, all: OperationResult, c: OperationResult, order: string, turns: number]>([
  ['without a failure', { order: 'ends' }, {}, 'e d c b a', 0],
  ['with a failure', { order: 'ends' }, { error }, 'e d cba', 0],
  ['in a race', { order: 'ends', group: ['a#1', 5, 0, true, false] }, { error }, 'e d c b a', 0],
  ['that an earlier release has begun', {}, { order: 'ends' }, 'e d c b a', 0],
  ['of 0.7.0 without a failure', { order: 'calls' }, {}, 'abcde', 0],
  ['of 0.7.0 with a failure', { order: 'calls' }, { error }, 'de cab', 0],
  ['of 0.7.0 in what may be a race', { order: 'calls', group: ['a#1', 5, 0, false] }, { error }, 'e d c b a', 0],
  ['of 0.7.0 that 0.6.0 has begun', {}, { order: 'calls', group: ['a#1', 5, 0, true] }, 'a b d e c', 0],
  ['before any order mark', {}, { error }, 'abde c', 1],
])('a wave %s keeps the order of its answers', async (_, all, c, order, turns) => {
  const names = ['a', 'b', 'c', 'd', 'e']
  const stored = Object.fromEntries(names.map((name, at) => [name, { position: 5 - at, ...all }]))
  const { call } = setUp({ ...stored, c: { ...stored['c'], ...c } })
  const answered: string[] = []
  const note = async (name: string) => {
    await call(name)
    answered.push(name)
    await Promise.resolve()
    answered.push(' ')
  }
  const seen = await observe(() => Promise.all(names.map(note)))
  expect([answered.join('').replaceAll(/ +/g, ' ').trim(), seen.turns]).toEqual([order, turns])
})

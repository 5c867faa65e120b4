import { expect, test } from 'vitest'
import { kinds } from '../../../durable/kind/kind.ts'
import { encodeValue, type OperationEntry } from '../../../durable/workflow/format/journal.ts'
import { newRun } from '../../../durable/workflow/format/run.ts'
import type { RunView } from '../../../durable/workflow/retry/draft.ts'
import { planChild, planRetry } from '../../../durable/workflow/retry/plan.ts'
import type { Flow } from '../../../index.ts'
import { declare } from './support.ts'

type Code = (flow: Flow) => Promise<unknown>

const done = (id: string): OperationEntry => ({ type: 'step', id, at: 1, ms: 0 })
const failed = (id: string): OperationEntry => ({ ...done(id), error: new Error('broken') })
const shielded = (id: string): OperationEntry => ({ ...done(id), isShielded: true })

function steps(...names: string[]): Code {
  return async (flow) => {
    for (const name of names) await flow.step(name, () => {})
  }
}

function withCleanUp(cleanUp: Code): Code {
  return async (flow) => {
    try {
      await steps('pay')(flow)
    } catch (error) {
      await cleanUp(flow)
      throw error
    }
  }
}

const refund: Code = (flow) => flow.shield(() => steps('refund')(flow))
const bug: Code = () => Promise.reject(new TypeError('bug'))
const skippingLoop: Code = async (flow) => {
  for (const name of ['item', 'item']) await steps(name)(flow).catch(() => {})
}

/** A failed run whose whole journal is in its row, so that a plan needs no store. */
function failedRun(code: Code, operations: readonly OperationEntry[]): RunView {
  declare('verdicts', code)
  const kind = kinds.get('verdicts')!
  const tail = [{ type: 'args', args: [] }, ...operations].map((entry) => encodeValue(entry, 'an entry'))
  const end = { status: 'failed', endedAt: 1, outcome: encodeValue({ error: 'broken' }, 'an error') } as const
  const run = { ...newRun(), ...end, begunAt: 1, tail, entries: tail.length }
  const host = {} as RunView['host']
  return { kind, definition: kind.workflow!, host, now: 2, path: 'verdicts/a', run, self: { key: 'a' } }
}

test.each<[string, string, Code, OperationEntry[], from?: string]>([
  ['a failed last step', 'plan', steps('hold', 'pay'), [done('hold#1'), failed('pay#1')]],
  ['a loop that an error ends', 'plan', steps('item', 'item'), [done('item#1')]],
  ['a confirmed loop', 'plan', skippingLoop, [done('item#1')], 'item#2'],
  ['code that still throws', 'blocked', bug, []],
  ['an unknown `from`', 'blocked', steps('pay'), [failed('pay#1')], 'ship'],
  ['a last step that the code has lost', 'unsafe', steps('hold'), [done('hold#1'), done('pay#1')]],
  ['a loop that may have skipped an item', 'unsafe', skippingLoop, [done('item#1')]],
  ["later work under the failed step's name", 'unsafe', withCleanUp(steps('pay')), [failed('pay#1'), done('pay#2')]],
  ['a shielded clean-up', 'cleanedUp', withCleanUp(refund), [failed('pay#1'), shielded('refund#1')]],
  ['a plain clean-up', 'cleanedUp', withCleanUp(steps('refund')), [failed('pay#1'), done('refund#1')]],
  ['a clean-up that the fix avoids', 'cleanedUp', steps('pay'), [done('pay#1'), shielded('refund#1')]],
])('a retry with %s gets the verdict %s, which only its own options override', async (_, type, code, journal, from) => {
  const run = failedRun(code, journal)
  expect((await planRetry(run, { from })).type).toBe(type)
  expect((await planRetry(run, { from, ignoreCleanUp: true })).type).toBe(type === 'cleanedUp' ? 'plan' : type)
  expect((await planChild(run, [], { from, restartChildren: true })).type).toBe(type === 'blocked' ? type : 'plan')
})

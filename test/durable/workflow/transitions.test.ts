import { expect, expectTypeOf, test } from 'vitest'
import {
  type ArgumentsOf,
  MESSAGE_NAMES,
  type QueueMessages,
  type RunMessages,
} from '../../../durable/workflow/format/messages.ts'
import { newRun } from '../../../durable/workflow/format/run.ts'
import { checkTransition, moveTo } from '../../../durable/workflow/format/transitions.ts'

const running = { status: 'running', driver: { peerId: 'peer', inc: 1 } } as const
const ending = { endedAt: 5, outcome: Uint8Array.of(1) }

test('a wrong transition is refused, and changes nothing', () => {
  const run = newRun()
  moveTo(run, running)
  moveTo(run, { status: 'done', ...ending })
  const before = structuredClone(run)
  expect(() => moveTo(run, { status: 'failed', ...ending })).toThrow(/done.*failed/)
  expect(run).toEqual(before)
})

test.each(['queued', 'running', 'waiting', 'stuck'] as const)(
  'a run that is %s can be killed, but not deleted',
  (status) => {
    expect(() => checkTransition(status, 'cancelled')).not.toThrow()
    expect(() => checkTransition(status, 'new')).toThrow(status)
  },
)

test('a run keeps no slot, driver or outcome of an earlier status', () => {
  const run = newRun()
  const queued = { ...newRun(), tenant: 'acme' }
  moveTo(run, { status: 'queued', tenant: 'acme', slot: 'first' })
  moveTo(run, running)
  expect(run).toEqual({ ...queued, ...running, slot: 'first' })
  moveTo(run, { status: 'failed', ...ending })
  expect(run).toEqual({ ...queued, status: 'failed', ...ending })
  moveTo(run, running)
  expect(run).toEqual({ ...queued, ...running })
})

test('each message is a function of the kind, and has typed arguments', () => {
  expectTypeOf(MESSAGE_NAMES).items.toEqualTypeOf<keyof RunMessages | keyof QueueMessages>()
  expectTypeOf<ArgumentsOf<'$release'>>().toEqualTypeOf<[string]>()
})

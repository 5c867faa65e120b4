import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { Fact } from '../../../discovery/core/registry/fact.ts'
import { encodeMessage, type Message } from '../../../discovery/core/state/messages.ts'
import {
  EXCESS_PER_STRIKE,
  Inbox,
  MAX_UNREAD_BYTES,
  MESSAGES_AT_ONCE,
  MESSAGES_PER_SECOND,
  READING_MS,
  type Verdict,
} from '../../../discovery/shell/inbox.ts'
import type { ActorRecord, SignedRecord } from '../../../discovery/records/record.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { unseal } from '../../simulator/actor.ts'
import { within } from '../../support/within.ts'
import { recordFact } from '../support/core-harness.ts'

let intake: Inbox
let taken: { from: string; message: Message }[]
let breaches: string[]
let restoreLogs: () => void

/** Verifying that takes its time, as signatures do. */
function slowly(signed: SignedRecord): ActorRecord {
  const until = performance.now() + 0.2
  while (performance.now() < until);
  const record = unseal(signed)
  if (record.name === 'forged') throw new Error('the signature is not by its owner')
  return record
}

function page(count: number, name = 'honest', prefix = 'r'): unknown {
  const facts = Array.from({ length: count }, (_, index) => recordFact(`${prefix}${index}`, { name }))
  return encodeMessage({ type: 'facts', facts, claim: null })
}

async function verdictOn(...message: Parameters<Inbox['receive']>): Promise<Verdict> {
  return await intake.receive(...message)
}

const generation = { inc: 1, rev: 0, by: 'a', age: 0 }
const small = encodeMessage({ type: 'release', term: 1 })

beforeEach(() => {
  restoreLogs = redirectLogs(() => {})
  taken = []
  breaches = []
  intake = new Inbox({
    self: 'self',
    isRepeat: () => false,
    open: slowly,
    onMessage: (from, _, message) => taken.push({ from, message }),
    onViolation: (peer) => breaches.push(peer),
  })
})
afterEach(() => {
  vi.restoreAllMocks()
  intake.close()
  restoreLogs()
})

test('a small message is read at once', () => {
  // a clock that only this process moves: on a busy machine the turn may be over meanwhile
  let now = 0
  vi.spyOn(performance, 'now').mockImplementation(() => {
    now += 0.01
    return now
  })
  expect(intake.receive('a', 'stream', page(1), 300)).toBe('taken')
  expect(taken).toHaveLength(1)
})

test('the record verifier is given the sending neighbour and the channel', async () => {
  const told: string[][] = []
  using open = new DisposableStack()
  const other = new Inbox({
    self: 'self',
    isRepeat: () => false,
    open: (signed, from, via) => {
      told.push([unseal(signed).peerId, from, via])
      return unseal(signed)
    },
    onMessage: () => {},
    onViolation: () => {},
  })
  open.defer(() => other.close())
  await other.receive('a', 'stream', page(1), 300)
  await other.receive('b', 'gossip', page(1), 300)
  expect(told).toEqual([
    ['r0', 'a', 'stream'],
    ['r0', 'b', 'gossip'],
  ])
})

test('signature checks are spread over event loop turns, and other messages pass in between', async () => {
  let turns = 0
  let over = false
  const turn = (): void => {
    turns++
    if (!over) setImmediate(turn)
  }
  setImmediate(turn)
  const verdict = intake.receive('a', 'stream', page(400), 100_000)
  expect(verdict).toBeInstanceOf(Promise)
  expect(intake.receive('a', 'stream', small, 20)).toBe('taken')
  const other = intake.receive('b', 'gossip', page(10), 3_000)
  expect(await within('the verdict about the small page', Promise.resolve(other))).toBe('taken')
  expect(taken.map(({ from }) => from)).toEqual(['a', 'b'])
  expect(await within('the verdict about the large page', Promise.resolve(verdict))).toBe('taken')
  over = true
  expect(turns).toBeGreaterThan((400 * 0.2) / READING_MS / 2)
})

test('the messages of one peer that carry records are taken in their order', async () => {
  const verdicts = [page(100, 'honest', 'x'), page(1, 'honest', 'y'), page(50, 'honest', 'z')].map((value) =>
    verdictOn('a', 'stream', value, 1_000),
  )
  await within('all verdicts', Promise.all(verdicts))
  expect(taken.map(({ message }) => message.type === 'facts' && message.facts.length)).toEqual([100, 1, 50])
})

test.each([
  ['an accusation', (peerId: string): Fact => ({ kind: 'suspect', accusation: { ...generation, peerId } })],
  ['a death notice', (peerId: string): Fact => ({ kind: 'end', end: { ...generation, peerId, state: 'dead' } })],
])('%s of this actor passes the queued records, and one of another waits', async (_, about) => {
  const message = (...facts: Fact[]) => encodeMessage({ type: 'facts', facts, claim: null })
  const waiting = [page(100), message(about('other')), message(about('self'), recordFact('r'))].map((value) =>
    verdictOn('a', 'stream', value, 1_000),
  )
  expect(intake.receive('a', 'stream', message(about('self')), 100)).toBe('taken')
  expect(taken).toMatchObject([{ message: { facts: [about('self')] } }])
  expect(await within('the other verdicts', Promise.all(waiting))).toEqual(['taken', 'taken', 'taken'])
})

test.each([
  [
    'a forged record among good ones',
    () => encodeMessage({ type: 'facts', claim: null, facts: [recordFact('a'), recordFact('b', { name: 'forged' })] }),
  ],
  ['no message', () => ({ type: 'nonsense' })],
  ['something else', () => 7],
])('%s is refused, counted, and held against its sender', async (_, value) => {
  expect(await verdictOn('a', 'gossip', value(), 10)).toBe('refused')
  expect(taken).toEqual([])
  expect(breaches).toEqual(['a'])
  expect(intake.refusals.refusedMessages).toBe(1)
})

test('a page of forged records costs one signature check', async () => {
  const open = vi.fn(slowly)
  const inbox = new Inbox({ self: 'self', isRepeat: () => false, open, onMessage: () => {}, onViolation: () => {} })
  expect(await inbox.receive('a', 'stream', page(4_000, 'forged'), 1_000_000)).toBe('refused')
  inbox.close()
  expect(open).toHaveBeenCalledOnce()
})

test('messages above one peer’s rate are dropped and earn strikes, while other peers are served', () => {
  const count = MESSAGES_AT_ONCE + 3 * EXCESS_PER_STRIKE
  const started = performance.now()
  let refused = 0
  for (let index = 0; index < count; index++) if (intake.receive('a', 'stream', small, 20) === 'left out') refused++
  const earned = ((performance.now() - started) / 1_000) * MESSAGES_PER_SECOND + 1
  expect(refused).toBeGreaterThanOrEqual(count - MESSAGES_AT_ONCE - earned)
  expect(intake.refusals.excessMessages).toBe(refused)
  expect(breaches).toHaveLength(Math.floor(refused / EXCESS_PER_STRIKE))
  expect(intake.receive('b', 'stream', small, 20)).toBe('taken')
})

test('gossip above the rate earns no strikes', () => {
  for (let index = 0; index < 3 * MESSAGES_AT_ONCE; index++) void intake.receive('a', 'gossip', small, 20)
  expect(intake.refusals.excessMessages).toBeGreaterThan(0)
  expect(breaches).toEqual([])
})

test('the unread backlog is bounded in bytes', async () => {
  const large = MAX_UNREAD_BYTES / 2
  const verdicts = [1, 2, 3, 4].map(() => verdictOn('a', 'stream', page(60), large))
  expect(await within('the verdicts', Promise.all(verdicts))).toEqual(['taken', 'taken', 'left out', 'left out'])
})

test('close drops the queued messages', async () => {
  const verdict = intake.receive('a', 'gossip', page(400), 100_000)
  intake.close()
  expect(await within('the verdict', Promise.resolve(verdict))).toBe('left out')
  expect(intake.receive('a', 'gossip', small, 1)).toBe('left out')
})

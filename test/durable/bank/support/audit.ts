// Holds the tellers' calls against the stored journals. It replays them by rules of its own, not by the bank's functions.
import { isDeepStrictEqual } from 'node:util'
import type { Account, Seen } from '../fixtures/accounts.ts'
import type { Books, Call, FunctionName } from '../fixtures/teller.ts'
import { type Operation, whyNotLinearizable } from './linearizable.ts'

/** The broken laws, each with its cases. */
export type Findings = Partial<Record<Law, string[]>>

type Law =
  | 'lost'
  | 'doubled'
  | 'took effect without cause'
  | 'wrong answer'
  | 'wrong state'
  | 'not linearizable'
  | 'money does not add up'
  | 'unexpected error'

/** The codes with which a call may end when its outcome is unknown. */
const EXPECTED_CODES = new Set(['DEADLINE_EXCEEDED', 'NO_MEMBER', 'STORE_FAILED'])
const NEW: Seen = { last: '', cents: 0 }
/** Timers are due by the wall clock, in whole milliseconds. */
const CLOCK_SLACK_MS = 5
/** Node counts a timeout from the start of the event loop's turn, which is earlier on a busy machine. */
const DEADLINE_SLACK_MS = 1_000
export const CASES_SHOWN = 5

/** What a function does to a state: it adds cents, throws, or changes nothing. */
function effectOf(fn: FunctionName, cents: number, seen: Seen): number | 'throws' | 'nothing' {
  const effects = {
    read: 'nothing',
    deposit: cents,
    depositSlowly: cents,
    open: seen.last === '' ? cents : 'throws',
    topUp: seen.cents < cents ? cents : 'nothing',
    transfer: seen.cents < cents ? 'throws' : -cents,
    refer: 0,
    schedule: 0,
    unschedule: 0,
    bill: 0,
    close: 0,
    fail: 'throws',
  } as const
  return effects[fn]
}

/** Whether the caller was told that the call has changed nothing. */
function deniesEffect({ end }: Call): boolean {
  return end?.outcome === 'threw' || (end?.outcome === 'unanswered' && end.code === 'NO_MEMBER')
}

const show = ({ last, cents }: Seen): string => `${last} ${cents}`

/** @param books read after the last call, send and timer */
export function audit(calls: readonly Call[], books: Books): Findings {
  return new Audit(calls, books).findings
}

/** The entries of all journals. */
export function entriesOf(books: Books): Set<string> {
  const journals = [...Object.values(books.accounts), ...Object.values(books.archives).flatMap(({ copies }) => copies)]
  return new Set(journals.flatMap(({ journal }) => journal))
}

/** Counts outcomes and effects, to show what a run has covered. */
export function tally(calls: readonly Call[], books: Books): Record<string, number> {
  const entries = entriesOf(books)
  const answered = new Set(calls.filter(({ end }) => end?.outcome === 'returned').map(({ order }) => order.id))
  return countWords([
    ...calls.flatMap(({ end }) => ['calls', end?.outcome === 'unanswered' ? end.code : (end?.outcome ?? 'killed')]),
    ...[...entries].map((id) => id.split('/')[1] ?? (answered.has(id) ? 'changes' : 'unanswered changes')),
    ...Object.keys(books.archives).map(() => 'deletes'),
  ])
}

export function countWords(words: readonly string[]): Record<string, number> {
  return Object.fromEntries([...Map.groupBy(words, (word) => word)].map(([word, all]) => [word, all.length]))
}

/** Describes some calls that failed before their deadline. Every fault of the bank passes, so none should. */
export function givenUpEarly(calls: readonly Call[]): string[] {
  const cases = calls.flatMap(({ serial, invoked, timeoutMs, end }) =>
    end?.outcome === 'unanswered' && end.at < invoked + timeoutMs - DEADLINE_SLACK_MS
      ? `${serial}: ${end.message}`
      : [],
  )
  return cases.slice(0, CASES_SHOWN)
}

class Audit {
  readonly findings: Findings = {}
  /** The calls of each order, the earliest first. */
  readonly #orders: Map<string, Call[]>
  /** The state that each entry of a journal found. */
  readonly #booked = new Map<string, Seen>()
  readonly #histories = new Map<string, Operation[]>()
  #paidIn = 0
  #held = 0

  constructor(calls: readonly Call[], books: Books) {
    this.#orders = Map.groupBy(
      calls.toSorted((a, b) => a.invoked - b.invoked),
      ({ order }) => order.id,
    )
    for (const [id, { copies }] of Object.entries(books.archives))
      for (const copy of copies) this.#replay(this.#orders.get(id)?.[0]?.key ?? '', copy)
    const open = new Map(Object.entries(books.accounts).map(([key, state]) => [key, this.#replay(key, state)]))
    for (const [id, attempts] of this.#orders) this.#checkOrder(id, attempts)
    for (const [key, history] of this.#histories) {
      const last = show(open.get(key) ?? NEW)
      const end = { name: 'the audit', invoked: Number.MAX_VALUE, answered: Infinity, before: last, after: last }
      const why = whyNotLinearizable([...history, end], show(NEW))
      if (why !== undefined) this.#find('not linearizable', `${key}: ${why}`)
    }
    if (this.#paidIn !== this.#held)
      this.#find('money does not add up', `${this.#paidIn} cents were paid in, and ${this.#held} are there`)
  }

  /** Adds a journal's changes to the key's history, and returns the state after them. */
  #replay(key: string, account: Account): Seen {
    let seen = NEW
    let timer: string | undefined
    for (const entry of account.journal) {
      const [id = '', way] = entry.split('/')
      const attempts = this.#orders.get(id) ?? []
      const [first] = attempts
      if (first === undefined || key !== (way === 'sent' || way === 'nested' ? first.order.to : first.key)) {
        this.#find('took effect without cause', `${entry} was never meant for ${key}`)
        continue
      }
      if (this.#booked.has(entry)) this.#find('doubled', entry)
      this.#booked.set(entry, seen)

      const fn = way === undefined ? first.fn : 'deposit'
      const cents = effectOf(fn, first.order.cents, seen)
      if (typeof cents !== 'number') this.#find('took effect without cause', `${fn} ${entry} on '${show(seen)}'`)
      else if (fn !== 'transfer' && way !== 'sent') this.#paidIn += cents
      if (way === 'timer' && timer !== id) this.#find('took effect without cause', `${entry} was no longer set`)
      if (fn === 'schedule') timer = id
      if (fn === 'unschedule' || fn === 'close' || way === 'timer') timer = undefined

      const after = { last: entry, cents: seen.cents + (typeof cents === 'number' ? cents : 0) }
      const answers = attempts.flatMap(({ end }) => (end?.outcome === 'returned' ? [end.at] : []))
      this.#add(key, {
        name: `${fn} ${entry}`,
        invoked: first.invoked + (way === 'timer' ? first.order.ms - CLOCK_SLACK_MS : 0),
        answered: way === 'sent' || way === 'timer' ? Infinity : Math.min(...answers),
        before: show(seen),
        after: show(fn === 'close' ? NEW : after),
      })
      seen = after
    }
    if (timer !== undefined) this.#find('lost', `${timer}/timer`)
    if (account.cents !== seen.cents) this.#find('wrong state', `${key} has ${account.cents} after '${show(seen)}'`)
    this.#held += account.cents
    return seen
  }

  #checkOrder(id: string, attempts: readonly Call[]): void {
    const { key, fn, order, invoked } = attempts[0]!
    const booked = this.#booked.get(id)
    if (booked !== undefined && attempts.every(deniesEffect))
      this.#find('took effect without cause', `${fn} ${id} threw`)
    if (booked === undefined && this.#booked.has(`${id}/sent`))
      this.#find('took effect without cause', `${id}/sent has no transfer`)
    const follower = { transfer: `${id}/sent`, refer: `${id}/nested` }[fn as string]
    if (booked !== undefined && follower !== undefined && !this.#booked.has(follower)) this.#find('lost', follower)

    let result = booked
    for (const { serial, invoked: repeated, end } of attempts) {
      if (end === undefined) continue
      if (end.outcome === 'unanswered') {
        if (!EXPECTED_CODES.has(end.code)) this.#find('unexpected error', `${fn} ${serial}: ${end.message}`)
        continue
      }
      const name = `${fn} ${serial}`
      const value = show(end.seen)
      const effect = effectOf(fn, order.cents, end.seen)
      if ((effect === 'throws') !== (end.outcome === 'threw'))
        this.#find('wrong answer', `${name} ${end.outcome} on '${value}'`)
      if (end.outcome === 'threw') {
        this.#add(key, { name, invoked: repeated, answered: end.at, before: value, after: value })
        if (attempts.some((other) => other.end?.outcome === 'returned' && other.end.at < repeated))
          this.#find('wrong answer', `${name} threw after its id had a result`)
        continue
      }
      result ??= end.seen
      if (!isDeepStrictEqual(end.seen, result))
        this.#find('wrong answer', `${name} returned '${value}', but its order ran on '${show(result)}'`)
      // A repeat returns the first result, which may be older than the repeat.
      if (effect === 'nothing') this.#add(key, { name, invoked, answered: end.at, before: value, after: value })
      else if (booked === undefined) this.#find('lost', name)
    }
  }

  #add(key: string, operation: Operation): void {
    if (!this.#histories.has(key)) this.#histories.set(key, [])
    this.#histories.get(key)!.push(operation)
  }

  #find(law: Law, text: string): void {
    this.findings[law] ??= []
    const cases = this.findings[law]
    if (cases.length < CASES_SHOWN) cases.push(text)
  }
}

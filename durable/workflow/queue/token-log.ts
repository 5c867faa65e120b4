// The spent tokens that a dispatcher stores for the next dispatcher. Stored times are by the store's clock, so that the
// clocks of the replicas do not matter. Times in memory are by `steadyTime`.
import { isClockFaked, wallTime } from '../../../node/scopes/clock.ts'
import { fromBytes, pathOf } from '../../store/format.ts'
import { unpackCall } from '../../store/stored-call.ts'
import { pageName } from '../../store/timer-names.ts'
import { type SpentToken, type StoredWindow, WINDOW_KEY } from '../format/queue-state.ts'
import type { QueueContext } from './queue-context.ts'
import { steadyTime } from './rates.ts'

/** The tail moves to a page at this length, so that a write costs the same at any rate. */
const PAGE_TOKENS = 32
const COMPARE_CLOCKS_MS = 10_000

type StoredLog = Pick<StoredWindow, 'firstPage' | 'endPage' | 'tail'>

export class TokenLog {
  readonly #context: QueueContext
  #firstPage = 0
  /** The time of each page's newest token. */
  #pages: number[] = []
  #tail: SpentToken[] = []
  /** Bounds on how far the store's clock is ahead. Each conversion uses the bound that makes a token count longer. */
  #offset = { least: 0, most: 0 }
  #comparedAt = -Infinity

  constructor(context: QueueContext) {
    this.#context = context
  }

  add(token: SpentToken): void {
    this.#tail.push(token)
  }

  /** Continues the previous dispatcher's log, and returns its tokens. @throws StoreFailed */
  async open({ firstPage, endPage, tail }: StoredLog): Promise<SpentToken[]> {
    await this.compareClocks()
    const now = steadyTime()
    const toLocal = ([tenant, at]: SpentToken): SpentToken => [tenant, Math.min(now, at - this.#offset.least)]
    const reads = Array.from({ length: endPage - firstPage }, (_, at) => this.#readPage(firstPage + at))
    const pages = (await Promise.all(reads)).map((page) => page.map(toLocal))
    this.#firstPage = firstPage
    this.#pages = pages.map((page) => page.at(-1)?.[1] ?? 0)
    this.#tail = tail.map(toLocal)
    return [...pages.flat(), ...this.#tail]
  }

  /** Measures the offset of the store's clock, unless the last measurement is recent. @throws StoreFailed */
  async compareClocks(): Promise<void> {
    if (performance.now() - this.#comparedAt < COMPARE_CLOCKS_MS) return
    const before = steadyTime()
    const time = (isClockFaked() ? undefined : await this.#context.store.time?.()) ?? wallTime()
    this.#offset = { least: time - steadyTime(), most: time - before }
    this.#comparedAt = performance.now()
  }

  /** Drops the tokens that are older than the period, and returns what the next write must store. */
  advance(periodMs: number): { readonly log: StoredLog; readonly page: SpentToken[] | undefined } {
    const oldest = steadyTime() - periodMs
    const kept = this.#pages.findIndex((at) => at > oldest)
    this.#firstPage += this.#pages.splice(0, kept === -1 ? Infinity : kept).length
    this.#tail = this.#tail.filter(([, at]) => at > oldest)
    const page = this.#tail.length < PAGE_TOKENS ? undefined : this.#tail.splice(0)
    if (page !== undefined) this.#pages.push(page.at(-1)![1])
    const toStored = ([tenant, at]: SpentToken): SpentToken => [tenant, Math.ceil(at + this.#offset.most)]
    const endPage = this.#firstPage + this.#pages.length
    return { log: { firstPage: this.#firstPage, endPage, tail: this.#tail.map(toStored) }, page: page?.map(toStored) }
  }

  async #readPage(index: number): Promise<SpentToken[]> {
    const { calls, kind } = this.#context
    const page = await calls.loadTimer({ path: pathOf(kind().name, WINDOW_KEY), name: pageName(index) })
    // Only a newer dispatcher can have deleted the page. This dispatcher then grants nothing, and needs no tokens.
    return page === undefined ? [] : (unpackCall(fromBytes(page.body)).args as SpentToken[])
  }
}

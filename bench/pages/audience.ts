import { setTimeout as delay } from 'node:timers/promises'
import type { Crowd, Site } from './site.ts'

export const IS_BRIEF = process.env['GREENROOM_BENCH_BRIEF'] !== undefined
export const KEYS = ['final']

/** Socket.IO's heartbeat interval. Two of them hold every kind of heartbeat of a page. */
const HEARTBEAT_MS = IS_BRIEF ? 250 : 25_000
/** V8 returns freed memory to the system in the background. */
const RELEASE_MS = 500
const MIN_CHANGES = 5

type Memory = { readonly heap: number; readonly resident: number }

/** Pages that all watch one key, and what they cost their site. */
export class Audience {
  readonly site: Site
  readonly size: number
  readonly #crowd: Crowd
  readonly #empty: Memory

  static async gather(site: Site, size: number): Promise<Audience> {
    await loadServerCode(site)
    const empty = await memoryOf(site)
    // Pages that arrive together would also send their heartbeats together, which is cheaper.
    const crowd = await site.open(size, () => KEYS, HEARTBEAT_MS)
    return new Audience(site, size, crowd, empty)
  }

  private constructor(site: Site, size: number, crowd: Crowd, empty: Memory) {
    this.site = site
    this.size = size
    this.#crowd = crowd
    this.#empty = empty
  }

  /** Percent of one core. */
  async idleCpu(): Promise<number> {
    const { cpuUs, ms } = await this.#timed(() => delay(2 * HEARTBEAT_MS))
    return (100 * cpuUs) / (1_000 * ms)
  }

  /** Kilobytes for each page. */
  async memory(): Promise<Memory> {
    const { heap, resident } = await memoryOf(this.site)
    return { heap: (heap - this.#empty.heap) / this.size, resident: (resident - this.#empty.resident) / this.size }
  }

  /** Each change waits until every page has the one before, so that none is skipped. */
  async changes(windowMs: number): Promise<{ readonly cpuUsPerPage: number; readonly deliveryMs: number }> {
    let changes = 0
    const { cpuUs, ms } = await this.#timed(async () => {
      const end = performance.now() + windowMs
      for (; changes < MIN_CHANGES || performance.now() < end; changes++) {
        await this.site.change(KEYS)
        await this.#crowd.caughtUp()
      }
    })
    return { cpuUsPerPage: cpuUs / changes / this.size, deliveryMs: ms / changes }
  }

  async #timed(work: () => Promise<void>): Promise<{ readonly cpuUs: number; readonly ms: number }> {
    const before = await this.site.server.call('ask', 'cpu')
    const began = performance.now()
    await work()
    const ms = performance.now() - began
    return { cpuUs: (await this.site.server.call('ask', 'cpu')) - before, ms }
  }
}

/** What only the first page costs is no cost for each page. */
async function loadServerCode(site: Site): Promise<void> {
  await using first = await site.open(1, () => KEYS)
  await site.change(KEYS)
  await first.caughtUp()
}

/** Kilobytes after a full collection. */
async function memoryOf({ server }: Site): Promise<Memory> {
  const heap = await server.call('ask', 'heap')
  await delay(RELEASE_MS)
  const resident = await server.call('ask', 'memory')
  return { heap: heap / 1_000, resident: resident / 1_000 }
}

// What holds in a failover to a synchronous standby, however the replicas find the primary.
import { describe, expect, test } from 'vitest'
import type { Self } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { whyNoPgBouncer, whyNoPostgres } from '../support/postgres.ts'
import { type FailoverSite, onSite, Pending, POLL_MS, type Route } from './failover-site.ts'
import { act, add, type Box, boxes, countOf, hook, inBox, keyAt } from './support.ts'

/** By title. */
type Laws = Readonly<Record<string, (site: FailoverSite) => Promise<void>>>

const ADD_ONE = hook((self) => add(self, 1))

/** A function that adds 1 when the test lets it. */
class SlowAdd implements Disposable {
  hasBegun = false
  readonly #gate = Promise.withResolvers<void>()
  /** The argument for `act`. */
  readonly name = hook(async (self) => {
    this.hasBegun = true
    await this.#gate.promise
    return add(self, 1)
  })

  finish(): void {
    this.#gate.resolve()
  }

  [Symbol.dispose](): void {
    this.finish()
  }
}

async function counts(): Promise<{ ada: number; bob: number }> {
  return { ada: await countOf('ada'), bob: await countOf('bob') }
}

/** Runs a hook as ada, and leaves its commit on the primary alone. Its caller gives up, so nothing repeats it. */
async function commitOnPrimaryAlone(site: FailoverSite, name: string, options: { id?: string } = {}): Promise<void> {
  await site.stopStandby()
  const caller = new AbortController()
  const call = new Pending(
    boxes
      .get('ada')
      .with({ ...options, signal: caller.signal })
      .run(act, name),
  )
  await site.untilCommitWaits()
  caller.abort()
  await expect(call.result()).rejects.toThrow(/abort/)
  await site.restartPrimary()
}

async function firstWatched(key: string): Promise<number | undefined> {
  for await (const { count } of boxes.get(key).watch()) return count
  return undefined
}

async function listed(key: string): Promise<number | undefined> {
  const [row] = await Array.fromAsync(boxes.list({ prefix: key }))
  return row?.state.count
}

function addAndSend(slow: SlowAdd): (self: Self<Box>) => number {
  return (self) => {
    self.send(boxes.get('bob'), act, slow.name)
    return add(self, 1)
  }
}

/** The main guarantee, which CI checks. */
export const CORE_LAWS: Laws = {
  'a repeat does not report a commit that the standby lacks, and the failover keeps its result': async (site) => {
    await site.stopStandby()
    const call = new Pending(boxes.get('ada').run(add, 1))
    await site.restartPrimary()
    await site.tempt(() => call.isSettled)
    const wasEarly = call.isSettled
    await site.failOver()

    const result = await call.result()
    expect({ wasEarly, result, stored: await countOf('ada') }).toEqual({ wasEarly: false, result: 2, stored: 2 })
  },

  'a call and its send take effect once each, although the failover loses their first commit': async (site) => {
    using slow = new SlowAdd()
    await site.stopStandby()
    const call = new Pending(inBox('ada', addAndSend(slow)))
    await site.restartPrimary()
    await site.tempt(() => slow.hasBegun, POLL_MS)
    await site.failOver()
    slow.finish()

    expect(await call.result()).toBe(2)
    await site.untilTimersHaveFired()
    expect(await counts()).toEqual({ ada: 2, bob: 2 })
  },

  'a send whose function runs during the failover takes effect once': async (site) => {
    using slow = new SlowAdd()
    await inBox('ada', addAndSend(slow))
    await eventually('the send runs', () => slow.hasBegun)
    await site.failOver()
    slow.finish()

    await site.untilTimersHaveFired()
    expect(await counts()).toEqual({ ada: 2, bob: 2 })
  },

  'a read, a watch and a list show no state that the failover then loses': async (site) => {
    await commitOnPrimaryAlone(site, ADD_ONE)
    const views = [countOf('ada'), firstWatched('ada'), listed('ada')].map((view) => new Pending(view))
    await site.tempt(() => views.every((view) => view.isSettled))
    await site.failOver()

    const [read, watch, list] = await Promise.all(views.map(async (view) => await view.result()))
    expect({ read, watch, list, stored: await countOf('ada') }).toEqual({ read: 1, watch: 1, list: 1, stored: 1 })
  },

  'a call outlasts a read-only standby that is promoted a little later': async (site) => {
    await site.losePrimary()
    const call = new Pending(boxes.get('ada').run(add, 1))
    await site.temptWithStandby(() => call.isSettled)
    await site.pair.promote()

    expect(await call.result()).toBe(2)
    expect(await countOf('ada')).toBe(2)
  },

  // PostgreSQL answers such a commit with success, and only adds a warning.
  "an administrator's cancel of a commit that waits for the standby is not taken for success": async (site) => {
    await site.stopStandby()
    const call = new Pending(boxes.get('ada').run(add, 1))
    await site.untilCommitWaits()
    await site.pair.primary.sql("select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'")
    await site.tempt(() => call.isSettled)
    const wasEarly = call.isSettled
    await site.failOver()

    const result = await call.result()
    expect({ wasEarly, result, stored: await countOf('ada') }).toEqual({ wasEarly: false, result: 2, stored: 2 })
  },
}

/** Nothing acts on a commit that the standby lacks. */
export const LOST_COMMIT_LAWS: Laws = {
  'a repeat reports its first commit when the standby is back, and the failover keeps it': async (site) => {
    await site.stopStandby()
    const call = new Pending(boxes.get('ada').run(add, 1))
    await site.restartPrimary()
    await site.tempt(() => call.isSettled)
    const wasEarly = call.isSettled
    await site.startStandby()
    const result = await call.result()
    await site.failOver()

    expect({ wasEarly, result, stored: await countOf('ada') }).toEqual({ wasEarly: false, result: 2, stored: 2 })
  },

  'a call with an id gets no result that the failover then loses': async (site) => {
    const again = async (): Promise<unknown> => await boxes.get('ada').with({ id: 'order' }).run(act, ADD_ONE)
    await commitOnPrimaryAlone(site, ADD_ONE, { id: 'order' })
    const call = new Pending(again())
    await site.tempt(() => call.isSettled)
    await site.failOver()

    expect({ result: await call.result(), stored: await countOf('ada') }).toEqual({ result: 2, stored: 2 })
    expect({ result: await again(), stored: await countOf('ada') }).toEqual({ result: 2, stored: 2 })
  },

  'a nested call and its caller take effect once each': async (site) => {
    await site.stopStandby()
    let hasResult = false
    const call = new Pending(
      inBox('ada', async (self) => {
        await boxes.get('bob').run(add, 1)
        hasResult = true
        return add(self, 1)
      }),
    )
    await site.restartPrimary()
    await site.tempt(() => hasResult)
    const wasEarly = hasResult
    await site.failOver()

    expect(await call.result()).toBe(2)
    expect({ wasEarly, ...(await counts()) }).toEqual({ wasEarly: false, ada: 2, bob: 2 })
  },

  // A timer is where a function may charge a card, so it must not even begin.
  'a timer does not run if the failover loses the call that set it': async (site) => {
    using slow = new SlowAdd()
    const setTimer = hook((self) => self.setTimer('later', 0, act, slow.name))
    await commitOnPrimaryAlone(site, setTimer)
    await site.tempt(() => slow.hasBegun, POLL_MS)
    await site.failOver()
    slow.finish()

    await site.untilTimersHaveFired()
    expect({ hasRun: slow.hasBegun, stored: await countOf('ada') }).toEqual({ hasRun: false, stored: 1 })
  },

  'a timer takes effect once, although the failover loses its first commit': async (site) => {
    using slow = new SlowAdd()
    await inBox('ada', (self) => self.setTimer('later', 0, act, slow.name))
    await eventually('the timer runs', () => slow.hasBegun)
    await site.stopStandby()
    slow.finish()
    await site.restartPrimary()
    await site.failOver()

    await site.untilTimersHaveFired()
    expect(await countOf('ada')).toBe(2)
  },

  'an async function does not begin on a state that the failover then loses': async (site) => {
    await commitOnPrimaryAlone(site, ADD_ONE)
    const seen = new Set<number>()
    const call = new Pending(inBox('ada', (self) => void seen.add(self.state.count)))
    await site.tempt(() => seen.size > 0)
    await site.failOver()

    await call.result()
    expect([...seen]).toEqual([1])
  },

  'an open watch skips a state that the failover loses, and follows the promoted standby': async (site) => {
    const seen: number[] = []
    const follow = async (): Promise<void> => {
      for await (const { count } of boxes.get('ada').watch()) {
        seen.push(count)
        if (count > 10) return
      }
    }
    const watch = new Pending(follow())
    await eventually('the watch has begun', () => seen.length > 0)
    await commitOnPrimaryAlone(site, ADD_ONE)
    await site.tempt(() => seen.length > 1, POLL_MS)
    await site.failOver()
    await boxes.get('ada').run(add, 10)

    await watch.result()
    expect(seen).toEqual([1, 11])
  },

  'a commit that waits for the standby is not reported after an administrator ends its session': async (site) => {
    await site.stopStandby()
    const call = new Pending(boxes.get('ada').run(add, 1))
    await site.untilCommitWaits()
    await site.pair.primary.sql(
      "select pg_terminate_backend(pid, 5000) from pg_stat_activity where wait_event = 'SyncRep'",
    )
    await site.tempt(() => call.isSettled)
    await site.failOver()

    expect({ result: await call.result(), stored: await countOf('ada') }).toEqual({ result: 2, stored: 2 })
  },
}

/** The replicas find the server that accepts writes. */
export const ROUTE_LAWS: Laws = {
  // A synchronous standby has each commit on its disk, but may not have replayed it.
  'a read, a watch and a list show no old state from a standby that lags': async (site) => {
    await site.pair.untilReplicated()
    await site.pair.standby.sql('select pg_wal_replay_pause()', new URL('postgres', site.pair.standby.url).href)
    await boxes.get('ada').run(add, 1)
    await site.losePrimary()
    const views = [countOf('ada'), firstWatched('ada'), listed('ada')].map((view) => new Pending(view))
    await site.temptWithStandby(() => views.every((view) => view.isSettled))
    await site.pair.promote()

    const [watch, list] = [await views[1]!.result(), await views[2]!.result()]
    expect({ watch, list }).toEqual({ watch: 2, list: 2 })
    expect(await views[0]!.result()).toBe(2)
  },

  'a deposed primary that still runs acknowledges no call': async (site) => {
    await site.pair.promote()
    const deposed = site.pair.standby
    const call = new Pending(boxes.get('ada').run(add, 1))
    const waiting = "select from pg_stat_activity where wait_event = 'SyncRep'"
    await eventually('a commit waits', async () => call.isSettled || (await deposed.sql(waiting)).length > 0)
    await deposed.crash()
    site.sendReplicasTo(site.pair.primary)

    expect({ result: await call.result(), stored: await countOf('ada') }).toEqual({ result: 2, stored: 2 })
  },

  'new replicas serve beside the old ones after a failover, and all follow the next one': async (site) => {
    await site.failOver()
    await site.mesh.startActor('late', { modules: [boxes] })
    // The URL's first host is now a read-only standby.
    await site.pair.rebuildStandby()
    await site.mesh.startActor('later', { modules: [boxes] })
    const keys = []
    for (const name of ['a', 'b', 'late', 'later']) keys.push(await keyAt(name))
    for (const key of keys) await boxes.get(key).run(add, 1)
    await site.failOver()

    expect(await Promise.all(keys.map(async (key) => await boxes.get(key).run(add, 1)))).toEqual([2, 2, 2, 2])
  },
}

/** @param replicas with two, a repeat goes to another replica than the first attempt did */
export function describeFailover(route: Route, replicas: number, laws: Laws): void {
  const reason = route === 'PgBouncer' ? whyNoPgBouncer() : whyNoPostgres()
  describe.skipIf(reason !== undefined)(`a failover with ${route}${reason === undefined ? '' : `: ${reason}`}`, () => {
    test.each(Object.entries(laws))('%s', async (_, law) => await onSite(route, law, replicas))
  })
}

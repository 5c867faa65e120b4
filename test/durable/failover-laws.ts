// What holds in a failover to a synchronous standby, however the replicas find the primary.
import { expect, test } from 'vitest'
import type { Self } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { type FailoverSite, onSite, Pending, POLL_MS, type Route } from './failover-site.ts'
import { act, add, type Box, boxes, countOf, hook, inBox } from './support.ts'

export const ADD_ONE = hook((self) => add(self, 1))

/** A function that adds 1 when the test lets it. */
export class SlowAdd implements Disposable {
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

export async function counts(): Promise<{ ada: number; bob: number }> {
  return { ada: await countOf('ada'), bob: await countOf('bob') }
}

/** Runs a hook as ada, and leaves its commit on the primary alone. Its caller gives up, so nothing repeats it. */
export async function commitOnPrimaryAlone(
  site: FailoverSite,
  name: string,
  options: { id?: string } = {},
): Promise<void> {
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

export async function firstWatched(key: string): Promise<number | undefined> {
  for await (const { count } of boxes.get(key).watch()) return count
  return undefined
}

export async function listed(key: string): Promise<number | undefined> {
  const [row] = await Array.fromAsync(boxes.list({ prefix: key }))
  return row?.state.count
}

function addAndSend(slow: SlowAdd): (self: Self<Box>) => number {
  return (self) => {
    self.send(boxes.get('bob'), act, slow.name)
    return add(self, 1)
  }
}

export function failoverLaws(route: Route, replicas = 1): void {
  const withSite = async (body: (site: FailoverSite) => Promise<void>): Promise<void> =>
    await onSite(route, body, replicas)

  test('a repeat does not report a commit that the standby lacks, and the failover keeps its result', async () =>
    await withSite(async (site) => {
      await site.stopStandby()
      const call = new Pending(boxes.get('ada').run(add, 1))
      await site.restartPrimary()
      await site.tempt(() => call.isSettled)
      const wasEarly = call.isSettled
      await site.failOver()

      const result = await call.result()
      expect({ wasEarly, result, stored: await countOf('ada') }).toEqual({ wasEarly: false, result: 2, stored: 2 })
    }))

  test('a call and its send take effect once each, although the failover loses their first commit', async () =>
    await withSite(async (site) => {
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
    }))

  test('a send whose function runs during the failover takes effect once', async () =>
    await withSite(async (site) => {
      using slow = new SlowAdd()
      await inBox('ada', addAndSend(slow))
      await eventually('the send runs', () => slow.hasBegun)
      await site.failOver()
      slow.finish()

      await site.untilTimersHaveFired()
      expect(await counts()).toEqual({ ada: 2, bob: 2 })
    }))

  test('a read, a watch and a list show no state that the failover then loses', async () =>
    await withSite(async (site) => {
      await commitOnPrimaryAlone(site, ADD_ONE)
      const views = [countOf('ada'), firstWatched('ada'), listed('ada')].map((view) => new Pending(view))
      await site.tempt(() => views.every((view) => view.isSettled))
      await site.failOver()

      const [read, watch, list] = await Promise.all(views.map(async (view) => await view.result()))
      expect({ read, watch, list, stored: await countOf('ada') }).toEqual({ read: 1, watch: 1, list: 1, stored: 1 })
    }))

  test('a call outlasts a read-only standby that is promoted a little later', async () =>
    await withSite(async (site) => {
      await site.losePrimary()
      const call = new Pending(boxes.get('ada').run(add, 1))
      await site.temptWithStandby(() => call.isSettled)
      await site.pair.promote()

      expect(await call.result()).toBe(2)
      expect(await countOf('ada')).toBe(2)
    }))

  // PostgreSQL answers such a commit with success, and only adds a warning.
  test("an administrator's cancel of a commit that waits for the standby is not taken for success", async () =>
    await withSite(async (site) => {
      await site.stopStandby()
      const call = new Pending(boxes.get('ada').run(add, 1))
      await site.untilCommitWaits()
      await site.pair.primary.sql("select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'")
      await site.tempt(() => call.isSettled)
      const wasEarly = call.isSettled
      await site.failOver()

      const result = await call.result()
      expect({ wasEarly, result, stored: await countOf('ada') }).toEqual({ wasEarly: false, result: 2, stored: 2 })
    }))
}

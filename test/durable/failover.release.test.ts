import { describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { whyNoPgBouncer, whyNoPostgres } from '../support/postgres.ts'
import { ADD_ONE, commitOnPrimaryAlone, counts, failoverLaws, firstWatched, listed, SlowAdd } from './failover-laws.ts'
import { type FailoverSite, onSite, Pending, POLL_MS, type Route } from './failover-site.ts'
import { act, add, boxes, countOf, hook, inBox, keyAt } from './support.ts'

/** A repeat then goes to another replica than the first attempt did. */
const REPLICAS = 2

const ROUTES: [Route, string | undefined][] = [
  ['a load balancer', whyNoPostgres()],
  ['PgBouncer', whyNoPgBouncer()],
  ['a URL with two hosts', whyNoPostgres()],
]

expectNothingLeft()

for (const [route, reason] of ROUTES)
  describe.skipIf(reason !== undefined)(`a failover with ${route}${reason === undefined ? '' : `: ${reason}`}`, () => {
    const withSite = async (body: (site: FailoverSite) => Promise<void>): Promise<void> =>
      await onSite(route, body, REPLICAS)

    failoverLaws(route, REPLICAS)

    test('a repeat reports its first commit when the standby is back, and the failover keeps it', async () =>
      await withSite(async (site) => {
        await site.stopStandby()
        const call = new Pending(boxes.get('ada').run(add, 1))
        await site.restartPrimary()
        await site.tempt(() => call.isSettled)
        const wasEarly = call.isSettled
        await site.startStandby()
        const result = await call.result()
        await site.failOver()

        expect({ wasEarly, result, stored: await countOf('ada') }).toEqual({ wasEarly: false, result: 2, stored: 2 })
      }))

    test('a call with an id gets no result that the failover then loses', async () =>
      await withSite(async (site) => {
        const again = async (): Promise<unknown> => await boxes.get('ada').with({ id: 'order' }).run(act, ADD_ONE)
        await commitOnPrimaryAlone(site, ADD_ONE, { id: 'order' })
        const call = new Pending(again())
        await site.tempt(() => call.isSettled)
        await site.failOver()

        expect({ result: await call.result(), stored: await countOf('ada') }).toEqual({ result: 2, stored: 2 })
        expect({ result: await again(), stored: await countOf('ada') }).toEqual({ result: 2, stored: 2 })
      }))

    test('a nested call and its caller take effect once each', async () =>
      await withSite(async (site) => {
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
      }))

    // A timer is where a function may charge a card, so it must not even begin.
    test('a timer does not run if the failover loses the call that set it', async () =>
      await withSite(async (site) => {
        using slow = new SlowAdd()
        const setTimer = hook((self) => self.setTimer('later', 0, act, slow.name))
        await commitOnPrimaryAlone(site, setTimer)
        await site.tempt(() => slow.hasBegun, POLL_MS)
        await site.failOver()
        slow.finish()

        await site.untilTimersHaveFired()
        expect({ hasRun: slow.hasBegun, stored: await countOf('ada') }).toEqual({ hasRun: false, stored: 1 })
      }))

    test('a timer takes effect once, although the failover loses its first commit', async () =>
      await withSite(async (site) => {
        using slow = new SlowAdd()
        await inBox('ada', (self) => self.setTimer('later', 0, act, slow.name))
        await eventually('the timer runs', () => slow.hasBegun)
        await site.stopStandby()
        slow.finish()
        await site.restartPrimary()
        await site.failOver()

        await site.untilTimersHaveFired()
        expect(await countOf('ada')).toBe(2)
      }))

    test('an async function does not begin on a state that the failover then loses', async () =>
      await withSite(async (site) => {
        await commitOnPrimaryAlone(site, ADD_ONE)
        const seen = new Set<number>()
        const call = new Pending(inBox('ada', (self) => void seen.add(self.state.count)))
        await site.tempt(() => seen.size > 0)
        await site.failOver()

        await call.result()
        expect([...seen]).toEqual([1])
      }))

    test('an open watch skips a state that the failover loses, and follows the promoted standby', async () =>
      await withSite(async (site) => {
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
      }))

    test('a commit that waits for the standby is not reported after an administrator ends its session', async () =>
      await withSite(async (site) => {
        await site.stopStandby()
        const call = new Pending(boxes.get('ada').run(add, 1))
        await site.untilCommitWaits()
        await site.pair.primary.sql(
          "select pg_terminate_backend(pid, 5000) from pg_stat_activity where wait_event = 'SyncRep'",
        )
        await site.tempt(() => call.isSettled)
        await site.failOver()

        expect({ result: await call.result(), stored: await countOf('ada') }).toEqual({ result: 2, stored: 2 })
      }))

    // A synchronous standby has each commit on its disk, but may not have replayed it.
    test('a read, a watch and a list show no old state from a standby that lags', async () =>
      await withSite(async (site) => {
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
      }))

    test('a deposed primary that still runs acknowledges no call', async () =>
      await withSite(async (site) => {
        await site.pair.promote()
        const deposed = site.pair.standby
        const call = new Pending(boxes.get('ada').run(add, 1))
        const waiting = "select from pg_stat_activity where wait_event = 'SyncRep'"
        await eventually('a commit waits', async () => call.isSettled || (await deposed.sql(waiting)).length > 0)
        await deposed.crash()
        site.sendReplicasTo(site.pair.primary)

        expect({ result: await call.result(), stored: await countOf('ada') }).toEqual({ result: 2, stored: 2 })
      }))

    test('new replicas serve beside the old ones after a failover, and all follow the next one', async () =>
      await withSite(async (site) => {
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
      }))
  })

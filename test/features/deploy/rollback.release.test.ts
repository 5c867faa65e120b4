import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type DeploymentRecord, previousAfter, type Release } from '../../../features/deploy/deployment.ts'
import { rollbackOf } from '../../../features/deploy/deployment-rows.ts'

const HOSTS = [0, 1, 2, 3]
const SETTINGS = { entry: 'a.ts', project: 'file:///a/', groups: [], drainMs: 0, stopFirst: false, by: '', at: 0 }
/** Host 0 always answers, so that each command sees the one before. `reach` ends a command early, as Ctrl-C does. */
const step = fc.record({
  isRollback: fc.boolean(),
  away: fc.subarray(HOSTS.slice(1)),
  reach: fc.integer({ min: 1, max: 8 }),
})

test('whichever commands hosts miss, a rollback leaves the bad version and brings no undone version back', async () => {
  const holds = fc.property(fc.array(step, { maxLength: 12, size: 'max' }), (steps) => {
    const records = new Map<number, DeploymentRecord>()
    let bad: string | undefined
    for (const [index, { isRollback, away, reach }] of steps.entries()) {
      const serial = index + 1
      const reached = HOSTS.filter((host) => !away.includes(host))
      const apply = (host: number, current: Release): unknown =>
        records.set(host, {
          name: 'a',
          serial,
          hosts: [],
          current,
          previous: previousAfter(records.get(host), current),
        })
      if (!isRollback) {
        bad = `v${serial}`
        for (const host of reached.slice(0, reach)) apply(host, { ...SETTINGS, id: bad, version: bad, serial })
        continue
      }
      const holders = reached.filter((host) => records.has(host))
      const seen = holders.map((host) => records.get(host)!)
      const rollback = rollbackOf(seen, serial)
      const releases = seen.map((record) => rollback?.releaseFor(record))
      // The command refuses, and changes no host.
      if (releases.includes(undefined)) continue
      for (const [at, host] of holders.slice(0, reach).entries()) {
        const [before, after] = [seen[at]!.current!, releases[at]!]
        expect(after.version).not.toBe(bad)
        expect(Number(after.version.slice(1))).toBeLessThanOrEqual(Number(before.version.slice(1)))
        expect(before.origin === undefined || after.version === before.version).toBe(true)
        apply(host, after)
      }
    }
  })
  await fc.assert(holds, { seed: 39, numRuns: 20_000 })
})

import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { DeploymentStatus, Release } from '../../deploy/records/deployment.ts'
import { upgradeRecord, upgradeRelease } from '../../deploy/records/upgrade-record.ts'
import { deploymentOf } from '../../deploy/status/merged-deployment.ts'
import { earlierOn, rollbackOf, targetOn } from '../../deploy/rollout/rollback.ts'
import { hostNamed } from './policy/hosts.ts'

const HOSTS = [0, 1, 2, 3]
const SETTINGS = { entry: 'a.ts', project: 'file:///a/', groups: [], drainMs: 0, stopFirst: false, by: '', at: 0 }
/** Host 0 always answers, so that each command sees the one before. `reach` ends a command early, as Ctrl-C does. */
const step = fc.record({
  isRollback: fc.boolean(),
  away: fc.subarray(HOSTS.slice(1)),
  reach: fc.integer({ min: 1, max: 8 }),
})

test('whichever commands hosts without plans have missed, a rollback leaves the bad version and brings no undone version back', async () => {
  const holds = fc.property(fc.array(step, { maxLength: 12, size: 'max' }), (steps) => {
    const records = new Map<number, DeploymentStatus>()
    let bad: string | undefined
    for (const [index, { isRollback, away, reach }] of steps.entries()) {
      const serial = index + 1
      const reached = HOSTS.filter((host) => !away.includes(host))
      const apply = (host: number, current: Omit<Release, 'rollout'>): unknown =>
        records.set(
          host,
          upgradeRecord({
            name: 'a',
            serial,
            hosts: [],
            current: upgradeRelease({ ...current, rollout: undefined }),
            previous: current.origin === undefined ? records.get(host)?.current : undefined,
            state: 'running' as const,
            restarts: 0,
          }),
        )
      if (!isRollback) {
        bad = `v${serial}`
        for (const host of reached.slice(0, reach)) apply(host, { ...SETTINGS, id: bad, version: bad, serial })
        continue
      }
      const holders = reached.filter((host) => records.has(host))
      const seen = holders.map((host) => records.get(host)!)
      const deployment = deploymentOf(
        'a',
        seen.map((told, at) => ({ host: hostNamed(`host ${at}`), deployments: [told] })),
      )
      const rollback = rollbackOf(deployment, deployment.up)
      const releases = seen.map(
        (record) => rollback && (targetOn(record, rollback.target, serial) ?? earlierOn(record, rollback)),
      )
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

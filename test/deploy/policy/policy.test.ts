import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { migrationWarning } from '../../../deploy/rollout/migration-warning.ts'
import { releasesOf } from '../../../deploy/records/deployment.ts'
import { acceptOrder } from '../../../deploy/policy/accept-order.ts'
import { assignChange, rolloutChange, ruleChange, undeployChange } from '../../../deploy/policy/changes.ts'
import { nextStep } from '../../../deploy/policy/next-step.ts'
import { canonical, emptyPlan, mergePlans, nextStamp, OUTCOMES, type Rollout } from '../../../deploy/policy/plan.ts'
import { hostNamed } from './hosts.ts'
import { SimulatedHost } from './simulated-host.ts'
import { sentFor } from './simulation.ts'

const WEB = { hosts: [], where: [['tag', 'web']] } as const
const web = (name: string) => hostNamed(name, { tags: ['web'] })
const when = (serial: number) => ({ stamp: serial, serial })

function rollout(serial: number, fields: Partial<Rollout> = {}): Rollout {
  const id = `r${serial}`
  return { ...when(serial), id, release: id, version: id, by: 'ada', at: 0, outcome: 'passed', ...fields }
}

function deploy(host: SimulatedHost, ended: Rollout): void {
  const sent = sentFor({ ...ended, outcome: 'on trial' })
  host.record = acceptOrder(host.record, sent, assignChange('shop', ended, [host.self]), host.self)
  host.learn(rolloutChange('shop', ended))
}

test('changes give the same plan in any order, and when they are repeated', async () => {
  const stamped = fc.integer({ min: 1, max: 6 }).map(when)
  const hosts = fc.subarray(['a', 'b', 'c'].map(web))
  const change = fc
    .tuple(stamped, hosts, fc.constantFrom(...OUTCOMES))
    .chain(([at, some, outcome]) =>
      fc.constantFrom(
        rolloutChange('shop', rollout(at.serial, { outcome })),
        assignChange('shop', at, some),
        ruleChange('shop', at, { count: 1 + some.length, on: WEB }, some),
        undeployChange('shop', at, some.length === 0 ? 'all' : some),
      ),
    )
  const commutes = fc.property(fc.array(change), (changes) => {
    const merged = [changes, [...changes.toReversed(), ...changes]].map((all) =>
      all.reduce(mergePlans, emptyPlan('shop')),
    )
    expect(canonical(merged[1])).toBe(canonical(merged[0]))
  })
  await fc.assert(commutes, { seed: 56, numRuns: 1_000 })
})

test('a command with a slow clock still comes after all that it has seen', () => {
  expect(nextStamp(undeployChange('shop', when(5_000), 'all'), 10)).toBe(5_001)
})

test('a host keeps five releases with their variables, and failed ones push no good one out', () => {
  const host = new SimulatedHost(web('a'))
  const kept = (): string[] => releasesOf(host.record).map(({ id }) => id)
  for (let serial = 1; serial <= 7; serial++) deploy(host, rollout(serial))
  expect(kept()).toEqual(['r7', 'r6', 'r5', 'r4', 'r3'])
  for (let serial = 8; serial <= 50; serial++) deploy(host, rollout(serial, { outcome: 'failed' }))
  expect(kept()).toEqual(['r50', 'r7', 'r49', 'r48', 'r47', 'r46', 'r6', 'r5', 'r4', 'r3'])
  expect(host.record.secrets!.map(({ id }) => id).toSorted()).toEqual(kept().toSorted())
})

test('without --revert a failed release stays where it is, and a new host gets the good one', () => {
  const [a, b] = [new SimulatedHost(web('a')), new SimulatedHost(web('b'))]
  deploy(a, rollout(1))
  a.learn(ruleChange('shop', when(1), { count: 'all', on: WEB }, [a.self]))
  deploy(a, rollout(2, { outcome: 'failed', reverts: false }))
  b.learn(a.record.plan)
  expect(a.step([a, b])).toBeUndefined()
  expect(b.step([a, b])).toMatchObject({ type: 'run', rollout: { id: 'r1' } })
})

test('any number of deploys to one host leaves another on its own release, and able to revert to it', () => {
  const [staging, live] = [new SimulatedHost(web('staging')), new SimulatedHost(web('live'))]
  const only = ({ self }: SimulatedHost) => ({ only: { hosts: [self], where: [] } })
  deploy(live, rollout(1, only(live)))
  for (let serial = 2; serial < 300; serial++) deploy(staging, rollout(serial, only(staging)))
  live.learn(staging.record.plan)
  expect(live.step([staging, live])).toBeUndefined()
  deploy(live, rollout(300, { ...only(live), outcome: 'failed', reverts: true }))
  expect(live.step([staging, live])).toMatchObject({ reason: 'revert', rollout: { id: 'r1' } })
})

test('the last host of a deployment reverts, and does not stop, although it no longer matches --keep', () => {
  const host = new SimulatedHost(hostNamed('untagged'))
  deploy(host, rollout(1))
  host.learn(ruleChange('shop', when(1), { count: 'all', on: WEB }, [host.self]))
  deploy(host, rollout(2, { outcome: 'failed', reverts: true }))
  expect(host.step([host])).toMatchObject({ type: 'run', rollout: { id: 'r1' } })
})

test('as many spares as hosts are lost step in at once, and the others only if those do not', () => {
  const rule = ruleChange('shop', when(1), { count: 2, on: WEB }, ['lost', 'gone'].map(web))
  const record = { name: 'shop', serial: 0, hosts: [], plan: mergePlans(rule, rolloutChange('shop', rollout(1))) }
  const up = [...['a', 'b', 'c'].map(web), hostNamed('untagged')]
  const steps = up.map((self) => nextStep({ self, up, record }))
  expect(steps).toMatchObject([{ afterMs: 10_000 }, { afterMs: 10_000 }, { afterMs: 20_000 }, undefined])
})

test('a rollback warns only of kinds that its release reads with fewer migrations', () => {
  const written = [
    ['cart', 2],
    ['user', 1],
    ['room', 0],
  ] as const
  expect(migrationWarning(written, written)).toBeUndefined()
  expect(migrationWarning([['cart', 1]], written)).toContain("lacks a migration of 'cart'. ")
  expect(migrationWarning(undefined, written)).toContain("may lack a migration of 'cart', 'user'. ")
})

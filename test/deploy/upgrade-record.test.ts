// What hosts do after each has upgraded its own record, which was stored without a plan.
import { expect, test } from 'vitest'
import { assignChange, rolloutChange, ruleChange, undeployChange } from '../../deploy/policy/changes.ts'
import { canonical, mergePlans, type Plan, type Rollout } from '../../deploy/policy/plan.ts'
import type { Release } from '../../deploy/records/deployment.ts'
import { upgradeRecord, upgradeRelease } from '../../deploy/records/upgrade-record.ts'
import { deploymentOf } from '../../deploy/status/merged-deployment.ts'
import { hostNamed } from './policy/hosts.ts'
import { SimulatedHost } from './policy/simulated-host.ts'

const NOW = Date.UTC(2027, 0)

function release(id: string, serial: number, fields: Partial<Release> = {}): Release {
  const code = { entry: 'shop.ts', project: 'file:///shop/', groups: [], drainMs: 0, stopFirst: false }
  return upgradeRelease({ ...code, id, serial, version: id, by: 'ada', at: NOW - 1_000, ...fields })
}

function upgraded(name: string, serial: number, names: string[], current?: Release, previous?: Release): SimulatedHost {
  const host = new SimulatedHost(hostNamed(name))
  host.record = upgradeRecord({ name: 'shop', serial, hosts: names.map((one) => hostNamed(one)), current, previous })
  return host
}

/** A host whose release has passed its trial, and is meant for it and `b`. */
function withPassed(id: string, serial: number): SimulatedHost {
  const when = { stamp: NOW, serial }
  const rollout: Rollout = { ...when, id: 'rollout', release: id, version: id, by: 'ada', at: NOW, outcome: 'passed' }
  const host = upgraded('a', serial, [], release(id, serial, { rollout }))
  const assigned = assignChange('shop', when, [hostNamed('a'), hostNamed('b')])
  host.learn(mergePlans(assigned, rolloutChange('shop', rollout)))
  return host
}

/** Lets the hosts share their plans and act on them. Returns what each then runs. */
function settle(...hosts: SimulatedHost[]): (string | undefined)[] {
  for (const host of [...hosts, ...hosts]) for (const other of hosts) host.learn(other.record.plan)
  while (hosts.some((host) => host.step(hosts) !== undefined));
  expect(new Set(hosts.map(({ record }) => canonical(record.plan))).size).toBe(1)
  return hosts.map(({ record }) => record.current?.id)
}

test('hosts agree on the order of releases, whatever their clocks said, and keep their rollback', () => {
  const a = upgraded('a', 2, ['a', 'b', 'c'], release('two', 2), release('one', 1))
  const b = upgraded('b', 2, ['a', 'b', 'c'], release('two', 2, { at: 5 }), release('one', 1, { at: 9 }))
  const c = upgraded('c', 1, ['a', 'b', 'c'], release('one', 1, { at: 2 * NOW }))
  expect(settle(a, b, c)).toEqual(['two', 'two', 'one'])
  expect([a.record.previous?.id, b.record.previous?.id]).toEqual(['one', 'one'])
  expect(deploymentOf('shop', [c.answer, b.answer, a.answer]).latest?.id).toBe('two')
})

test('a host that has missed a rollback does not bring the undone release back', () => {
  const a = upgraded('a', 3, ['a', 'b'], release('one', 3, { origin: 1 }))
  const b = upgraded('b', 2, ['a', 'b'], release('two', 2), release('one', 1))
  expect(settle(a, b)).toEqual(['one', 'two'])
  expect(deploymentOf('shop', [a.answer, b.answer]).latest?.id).toBe('one')
})

test.for([[], ['b']])('a host that has missed an undeploy does not bring another host back: %j', (remaining) => {
  const [a, b] = [upgraded('a', 2, remaining), upgraded('b', 1, ['a', 'b'], release('one', 1))]
  expect(settle(a, b)).toEqual([undefined, 'one'])
  expect(a.record.hosts.map(({ name }) => name)).toEqual(remaining)
})

test('a later deploy wins, also over a higher serial', () => {
  expect(settle(withPassed('new', 1), upgraded('b', 7, ['b'], release('old', 7)))).toEqual(['new', 'new'])
})

test('a later undeploy wins, also over a higher serial', () => {
  const host = upgraded('b', 7, ['b'], release('old', 7))
  host.learn(undeployChange('shop', { stamp: NOW, serial: 1 }, 'all'))
  expect(settle(host)).toEqual([undefined])
})

test('a stored undeploy changes neither the hosts nor the --keep of a later plan', () => {
  const keep = { count: 1, on: { hosts: [hostNamed('a')], where: [] } }
  const later: Plan = ruleChange('shop', { stamp: NOW, serial: 1 }, keep, [hostNamed('a')])
  expect(mergePlans(later, upgraded('b', 7, []).record.plan)).toMatchObject({ rule: { keep }, hosts: [{ name: 'a' }] })
})

test("a rollback that came after a peer's plan stays", () => {
  const b = upgraded('b', 3, ['a', 'b'], release('one', 3, { origin: 1, at: NOW + 1_000 }))
  expect(settle(withPassed('two', 2), b)).toEqual(['two', 'one'])
})

test("a deploy that came after a peer's undeploy stays", () => {
  const host = upgraded('b', 3, ['b'], release('again', 3, { at: NOW + 1_000 }))
  host.learn(undeployChange('shop', { stamp: NOW, serial: 2 }, 'all'))
  expect(settle(host)).toEqual(['again'])
})

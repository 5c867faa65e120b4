// What a command makes of records that were stored without a plan.
import { expect, test } from 'vitest'
import type { DeploymentStatus, Release } from '../../deploy/records/deployment.ts'
import { upgradeRecord, upgradeRelease } from '../../deploy/records/upgrade-record.ts'
import { deploymentRows, showState } from '../../deploy/status/deployment-rows.ts'
import { deploymentOf, type HostDeployments } from '../../deploy/status/merged-deployment.ts'
import { rollbackOf } from '../../deploy/rollout/rollback.ts'
import { hostNamed as ref } from './policy/hosts.ts'

/** Later releases have earlier times, so a comparison of clocks would fail every test. */
function release(id: string, serial: number, version = id, origin?: number): Release {
  const settings = { entry: 'shop.ts', project: 'file:///shop/', groups: [], drainMs: 0, stopFirst: false }
  return upgradeRelease({ ...settings, id, serial, origin, version, by: 'ada', at: 100 - serial })
}

function status(serial: number, hosts: string[], current?: Release, previous?: Release): DeploymentStatus {
  const state = current === undefined ? 'undeployed' : 'running'
  return upgradeRecord({
    name: 'shop',
    serial,
    hosts: hosts.map((name) => ref(name)),
    current,
    previous,
    state,
    restarts: 0,
  })
}

function statesOf(byHost: Record<string, DeploymentStatus | undefined>): string[] {
  const answers = Object.entries(byHost).map(([name, one]): HostDeployments => ({
    host: ref(name),
    deployments: one === undefined ? [] : [one],
  }))
  const states = deploymentRows(answers).map((row) => `${row.host.name} ${showState(row)}`)
  expect(deploymentRows(answers.toReversed())).toEqual(deploymentRows(answers))
  return states
}

const [one, two] = [release('one', 1), release('two', 2)]

test('the records say which hosts are behind, missing or away', () => {
  expect(statesOf({ a: status(2, ['a', 'b', 'c', 'd'], two), b: status(1, ['b'], one), c: undefined })).toEqual([
    'a running',
    'b running, behind',
    'c missing, behind',
    'd away',
  ])
})

test('hosts of one rollout are level, although their platforms give them different versions', () => {
  const both = ['a', 'b']
  expect(statesOf({ a: status(2, both, two), b: status(2, both, release('two', 2, 'arm')) })).toEqual([
    'a running',
    'b running',
  ])
})

test('a host that has missed an undeploy is behind', () => {
  expect(statesOf({ a: status(3, []), b: status(2, ['a', 'b'], two) })).toEqual(['b running, behind'])
})

test('of two rollouts with one serial, every reader takes the same one as the latest', () => {
  const states = statesOf({ a: status(2, ['a'], two), b: status(2, ['b'], release('other', 2)) })
  expect(states).toEqual(['a running', 'b running, behind'])
})

test('a host that returns with a new id is known by its name', () => {
  const answers = [{ host: ref('a', { id: 'new' }), deployments: [status(1, ['a'], one)] }]
  expect(deploymentRows(answers)).toMatchObject([{ host: { id: 'new' }, behind: false }])
})

test('a rollback undoes the latest rollout, unless that is a rollback', () => {
  const targetOf = (...statuses: DeploymentStatus[]): string | undefined => {
    const answers = statuses.map((told, index) => ({ host: ref(`host ${index}`), deployments: [told] }))
    const deployment = deploymentOf('shop', answers)
    return rollbackOf(deployment, deployment.up)?.target.id
  }
  expect(targetOf(status(1, [], one))).toBeUndefined()
  expect(targetOf(status(2, [], two, one), status(1, [], one, release('zero', 0)))).toBe('one')
  const back = status(3, [], release('one', 3, 'one', 1))
  expect(targetOf(back, status(2, [], two, one))).toBe('one')
  expect(targetOf(back, status(1, [], one, release('zero', 0)))).toBe('one')
})

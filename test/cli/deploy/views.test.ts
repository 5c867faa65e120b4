import { expect, test } from 'vitest'
import { judgeRows } from '../../../cli/deploy/check-deployments.ts'
import type { Activity, DeploymentStatus, Release } from '../../../deploy/records/deployment.ts'
import { deploymentRows } from '../../../deploy/status/deployment-rows.ts'
import { deploymentOf, type HostDeployments } from '../../../deploy/status/merged-deployment.ts'
import { emptyPlan, type Plan, type Rollout } from '../../../deploy/policy/plan.ts'
import { releaseRows } from '../../../deploy/status/release-rows.ts'
import { hostNamed } from '../../deploy/policy/hosts.ts'

type ByHost = Record<string, Partial<DeploymentStatus>>

function rollout(serial: number, fields: Partial<Rollout> = {}): Rollout {
  const version = `v${fields.origin ?? serial}`
  return {
    id: `r${serial}`,
    stamp: serial,
    serial,
    release: version,
    version,
    by: 'ada',
    at: 0,
    outcome: 'passed',
    ...fields,
  }
}

function release(of: Rollout): Release {
  const code = { entry: 'shop.ts', project: 'file:///shop/', groups: [], drainMs: 0, stopFirst: false }
  return { ...code, id: of.release, serial: of.serial, version: of.version, by: 'ada', at: 0, rollout: of }
}

function runs(of: Rollout, activity?: Activity): Partial<DeploymentStatus> {
  return { state: 'running', current: release(of), activity }
}

function planOf(rollouts: Rollout[], names: string[], count?: number): Plan {
  const when = { stamp: 1, serial: 1 }
  const hosts = names.map((name) => ({ ...hostNamed(name), ...when, rank: 0, isRemoved: false }))
  const keep = count === undefined ? undefined : ({ count, on: { hosts: [], where: [['tag', 'web']] } } as const)
  return { name: 'shop', rollouts, hosts, rule: { ...when, keep } }
}

function answersOf(plan: Plan, byHost: ByHost): HostDeployments[] {
  return Object.entries(byHost).map(([name, status]) => ({
    host: hostNamed(name, { tags: ['web'] }),
    deployments: [{ name: 'shop', serial: 1, hosts: [], state: 'undeployed', restarts: 0, plan, ...status }],
  }))
}

const good = rollout(1)
const trying = rollout(2, { outcome: 'on trial' })
const ORDER = { rollout: trying, hosts: [hostNamed('a'), hostNamed('b')] }
const failed = rollout(2, { outcome: 'failed', fault: { host: 'b', why: 'no \u001b till\n  at shop.ts:2' } })
const reverted = { ...failed, reverts: true }
const ON_TRIAL = { ...ORDER, type: 'on trial', leftMs: 4_000 } as const
const PROGRESS = 'ok shop: release 2 (v2) by ada is rolling out: on 1 of 2 hosts, 4.0 s of trial left'
const KEPT = 'ok shop: kept by --keep 1 --on tag=web'

// The findings of `doctor` hold the words that all views share.
test.each<[string, Plan, ByHost, unknown[]]>([
  [
    'a host that a rollout has yet to reach is no cause for alarm',
    planOf([trying, good], ['a', 'b']),
    { a: runs(trying, ON_TRIAL), b: runs(good), c: {} },
    [PROGRESS, 'ok shop on a is running, on trial', 'ok shop on b is running, waiting'],
  ],
  [
    'a first rollout shows the hosts that it will reach',
    planOf([trying], []),
    { a: runs(trying, ON_TRIAL), b: {}, c: {} },
    [PROGRESS, 'ok shop on a is running, on trial', 'ok shop on b is waiting'],
  ],
  [
    'a host that starts its first release has a row',
    planOf([], []),
    { a: { activity: { ...ORDER, type: 'deploying' } } },
    [expect.stringMatching(/by ada is rolling out: on 0 of 1 host$/), 'ok shop on a is starting, deploying'],
  ],
  [
    'a trial that no host works on is not in progress',
    planOf([trying, good], ['a', 'b']),
    { b: runs(good) },
    ['warning shop on a is away', 'ok shop on b is running'],
  ],
  [
    'a host that stays on a failed release is a problem',
    planOf([failed, good], ['a']),
    { a: runs(failed) },
    [expect.stringMatching(/^note .* failed on b: no \\\S+ till$/), 'problem shop on a is running, failed trial'],
  ],
  [
    'a revert is told in one line',
    planOf([reverted, good], ['a']),
    { a: { ...runs(good), others: [release(reverted)] } },
    [expect.stringMatching(/^note .* failed on b and was reverted: .* till$/), 'ok shop on a is running'],
  ],
  [
    'catching up needs care only if it fails',
    planOf([rollout(2), good], ['a', 'b']),
    {
      a: runs(good, { type: 'catching up' }),
      b: runs(good, { type: 'catching up', version: 'v2', problem: 'disk full' }),
    },
    [
      'ok shop on a is running, catching up',
      'warning shop on b is running, catching up: catching up fails (version v2): disk full',
    ],
  ],
  [
    'only a host that has the release is a spare',
    planOf([good], ['a'], 1),
    {
      a: runs(good, { type: 'copying' }),
      b: { others: [release(good)] },
      c: { activity: { type: 'copying', problem: 'disk full' } },
      d: { plan: emptyPlan('shop') },
    },
    [
      KEPT,
      'ok shop on a is running',
      'ok shop on b is spare',
      'warning shop on c is missing, copying: copying fails: disk full',
      expect.stringMatching(/^warning shop on d is missing: it has not yet copied/),
    ],
  ],
  [
    'a surplus host has a row until it has drained',
    planOf([good], ['a', 'b', 'c'], 1),
    { a: runs(good), b: runs(good, { type: 'retiring' }), c: { activity: { type: 'retiring' } } },
    [KEPT, 'ok shop on a is running', 'ok shop on b is running, retiring', 'ok shop on c is stopping, retiring'],
  ],
  [
    '--keep says how many hosts it lacks',
    planOf([good], ['a'], 3),
    { a: runs(good) },
    ['warning shop: 2 hosts short of --keep 3 --on tag=web', 'ok shop on a is running'],
  ],
  [
    'an unhealthy instance is named with its reason',
    planOf([good], ['a']),
    {
      a: {
        ...runs(good),
        health: [
          { state: 'running', restarts: 0 },
          { state: 'unhealthy', restarts: 0, problem: 'status 503' },
        ],
      },
    },
    ['problem shop on a is unhealthy: instance 1: status 503'],
  ],
])('%s', (_title, plan, byHost, expected) => {
  const findings = judgeRows(deploymentRows(answersOf(plan, byHost)))
  expect(findings.map(({ severity, what }) => `${severity} ${what}`)).toEqual(expected)
})

test('releases tell how they fared, where they run, and whether a host keeps them', () => {
  const back = rollout(3, { origin: 1 })
  const answers = answersOf(planOf([back, failed, good], ['a', 'b']), { a: runs(back), b: runs(good) })
  expect(releaseRows(deploymentOf('shop', answers))).toMatchObject([
    { number: 3, rollbackTo: 1, kept: true, hosts: [{ name: 'a' }] },
    { number: 2, outcome: 'failed', fault: failed.fault, kept: false, hosts: [], variables: null },
    { number: 1, outcome: 'passed', kept: true, hosts: [{ name: 'b' }], variables: [] },
  ])
})

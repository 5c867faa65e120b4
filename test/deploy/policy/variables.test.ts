import { describe, expect, test } from 'vitest'
import { acceptOrder } from '../../../deploy/policy/accept-order.ts'
import { assignChange } from '../../../deploy/policy/changes.ts'
import { keptRelease } from '../../../deploy/policy/next-record.ts'
import { mergeRollouts, type Rollout } from '../../../deploy/policy/plan.ts'
import { restamp } from '../../../deploy/policy/variable-stamps.ts'
import { deploymentOf } from '../../../deploy/status/merged-deployment.ts'
import { pick, seeded } from '../../simulator/rng.ts'
import { hostNamed } from './hosts.ts'
import { SimulatedHost } from './simulated-host.ts'
import { sentFor } from './simulation.ts'

type Values = Record<string, string>

class Fleet {
  readonly hosts = ['alpha', 'beta', 'gamma'].map((name) => new SimulatedHost(hostNamed(name)))
  /** The variables of each release that a host has started by itself. */
  readonly started = new Map<SimulatedHost, Values[]>(this.hosts.map((host) => [host, []]))
  #now = 1_000

  /** A command that reaches only some hosts, which have settled among themselves. Returns its version. */
  deploy(seen: readonly SimulatedHost[], set: Values, { replacesAll = false } = {}): string {
    this.settle(seen)
    const answers = seen.map(({ answer }) => answer)
    const { latest, serial } = deploymentOf('shop', answers)
    this.#now += 100
    const when = { stamp: this.#now, serial: serial + 1 }
    const id = `r${when.stamp}`
    const before = latest?.rollout?.variableStamps ?? { all: 0, names: [] }
    const variableStamps = restamp(before, replacesAll ? 'all' : Object.keys(set), when.stamp)
    const rollout: Rollout = {
      ...when,
      id,
      release: id,
      version: id,
      by: 'ada',
      at: 0,
      outcome: 'passed',
      variableStamps,
    }
    const values = { ...(replacesAll ? {} : valuesOn(seen[0]!)), ...set }
    const sent = { ...sentFor(rollout), variables: Object.entries(values) }
    const all = this.hosts.map(({ self }) => self)
    for (const host of seen) host.record = acceptOrder(host.record, sent, assignChange('shop', when, all), host.self)
    return id
  }

  settle(hosts: readonly SimulatedHost[] = this.hosts): void {
    for (let round = 0; round < 20; round++) {
      for (const host of hosts) for (const peer of hosts) host.learn(peer.record.plan)
      const steps = hosts.map((host) => this.#step(host, hosts))
      if (!steps.includes(true)) return
    }
    throw new Error('the hosts do not come to rest')
  }

  #step(host: SimulatedHost, peers: readonly SimulatedHost[]): boolean {
    const step = host.step(peers)
    if (host.starting !== undefined) this.started.get(host)!.push(Object.fromEntries(host.starting.variables))
    if (step === undefined) host.copyReleases(peers)
    return step !== undefined
  }
}

function valuesOn({ record }: SimulatedHost): Values {
  return Object.fromEntries((record.current && keptRelease(record, record.current.id))?.variables ?? [])
}

function afterRotation(): { fleet: Fleet; alpha: SimulatedHost; beta: SimulatedHost; rotation: string } {
  const fleet = new Fleet()
  const [alpha, beta] = fleet.hosts as [SimulatedHost, SimulatedHost]
  fleet.deploy(fleet.hosts, { TOKEN: 'leaked', LEVEL: 'info' }, { replacesAll: true })
  return { fleet, alpha, beta, rotation: fleet.deploy([alpha], { TOKEN: 'fresh' }) }
}

describe('a deploy that sees only a stale host', () => {
  test.each([{}, { LEVEL: 'debug' }])('and sets %o keeps its code, and gets the newer secret', (set) => {
    const { fleet, alpha, beta, rotation } = afterRotation()
    const version = fleet.deploy([beta], set)
    fleet.settle()
    for (const host of fleet.hosts) {
      expect(valuesOn(host)).toEqual({ LEVEL: 'info', TOKEN: 'fresh', ...set })
      expect(host.record.current!.version).toBe(version)
    }
    expect(fleet.started.get(alpha)!.map(({ TOKEN }) => TOKEN)).toEqual(['fresh'])
    // A rollback must not return to the same code with the leaked secret.
    expect(alpha.record.previous!.version).toBe(rotation)
  })

  test('wins if it sets that variable itself', () => {
    const { fleet, beta } = afterRotation()
    const version = fleet.deploy([beta], { TOKEN: 'newest' })
    fleet.settle()
    expect(fleet.hosts.map((host) => [host.record.current!.id, valuesOn(host)['TOKEN']])).toEqual(
      fleet.hosts.map(() => [version, 'newest']),
    )
  })
})

test('a rollout keeps its stamps when a host has stored its verdict without them', () => {
  const plain: Rollout = { stamp: 1, serial: 1, id: 'a', release: 'a', version: 'a', by: '', at: 0, outcome: 'passed' }
  const stamped: Rollout = { ...plain, outcome: 'on trial', variableStamps: { all: 1, names: [] } }
  const expected = { ...stamped, outcome: 'passed' }
  expect([mergeRollouts(plain, stamped), mergeRollouts(stamped, plain)]).toEqual([expected, expected])
})

test('after any deploys to any hosts, all run the last code, and each variable has the value that was set last', () => {
  for (let seed = 1; seed <= 150; seed++) {
    const random = seeded(seed)
    const fleet = new Fleet()
    let expected: Values = { A: 'first' }
    let version = fleet.deploy(fleet.hosts, expected, { replacesAll: true })
    for (let round = 0; round < 4; round++) {
      const seen = fleet.hosts.filter(() => random() < 0.4)
      if (seen.length === 0) continue
      const set = random() < 0.4 ? {} : { [pick(random, ['A', 'B', 'C'])!]: `value ${round}` }
      const replacesAll = random() < 0.2
      version = fleet.deploy(seen, set, { replacesAll })
      expected = replacesAll ? set : { ...expected, ...set }
    }
    fleet.settle()
    const found = fleet.hosts.map((host) => ({ seed, version: host.record.current!.version, values: valuesOn(host) }))
    expect(found).toEqual(fleet.hosts.map(() => ({ seed, version, values: expected })))
  }
})

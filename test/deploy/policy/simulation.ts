// Commands and faults in a seeded order. What should run is worked out from the commands, and not from any plan.
import assert from 'node:assert/strict'
import type { Release, SentRelease } from '../../../deploy/records/deployment.ts'
import { type Deployment, deploymentOf } from '../../../deploy/status/merged-deployment.ts'
import { acceptOrder } from '../../../deploy/policy/accept-order.ts'
import { rolloutChange, undeployChange } from '../../../deploy/policy/changes.ts'
import { keptRelease } from '../../../deploy/policy/next-record.ts'
import { earlyChange, placeRollout } from '../../../deploy/policy/place-rollout.ts'
import {
  canonical,
  type HostRef,
  type Keep,
  mergePlans,
  nextStamp,
  type Rollout,
  type Selector,
} from '../../../deploy/policy/plan.ts'
import { isGoodRelease, originOf, rollbackOf } from '../../../deploy/rollout/rollback.ts'
import { GreenroomError } from '../../../node/errors/errors.ts'
import { pick, seeded } from '../../simulator/rng.ts'
import { hostNamed } from './hosts.ts'
import { SimulatedHost } from './simulated-host.ts'

const WEB: Selector = { hosts: [], where: [['tag', 'web']] }
const CODE = { entry: 'shop.ts', project: 'file:///shop/', groups: [], drainMs: 0, stopFirst: false, by: 'ada', at: 0 }

/** A command as its user knows it. It counts once a host has heard that it has succeeded. */
type Fact = { counts: boolean } & (
  | { type: 'rollout'; release: string; keep: Keep | undefined; added: readonly HostRef[] }
  | { type: 'undeploy'; from: HostRef | undefined }
)

/** It yields between its messages, so that anything can happen there. */
type Command = Generator<void, void>

class Simulation {
  /** How often each kind of event has happened. */
  readonly #counts: Record<string, number>
  readonly #random: () => number
  readonly #usesKeep: boolean
  readonly #hosts: SimulatedHost[] = []
  readonly #commands = new Set<Command>()
  /** In the order in which the commands began. */
  readonly #facts: Fact[] = []
  readonly #broken = new Set<string>()
  readonly #failed = new Set<string>()
  /** Releases that a host has stopped, because their verdict came later than its lease allowed. */
  readonly #givenUp = new Set<string | undefined>()
  #now = 1_000

  constructor(seed: number, counts: Record<string, number>) {
    this.#counts = counts
    this.#random = seeded(seed)
    this.#usesKeep = this.#random() < 0.7
    for (let index = 0; index < 5; index++) this.#addHost(index < 4)
  }

  run(events: number): void {
    for (let index = 0; index < events; index++) this.#event()
    this.#endFaults()
    this.#settle()
    this.#check()
  }

  /** Each old host is gone for good before the next new one comes. Call it after {@link run}. */
  replaceHosts(): void {
    if (!this.#usesKeep) return
    for (const old of this.#hosts.slice()) {
      this.#addHost(true)
      this.#settle()
      this.#hosts.splice(this.#hosts.indexOf(old), 1)
    }
    this.#settle()
    this.#check()
  }

  #event(): void {
    this.#now += 1
    const host = this.#pick(this.#hosts)
    const chance = this.#random()
    if (chance < 0.08) this.#fault(host)
    else if (chance < 0.55) this.#advanceCommand(host.side)
    else if (host.isUp) this.#work(host)
  }

  #fault(host: SimulatedHost): void {
    const fault = this.#pick(['kill', 'boot', 'boot', 'partition', 'heal', 'new host', 'interrupt', 'lease', 'command'])
    if (fault === 'kill') Object.assign(host, { isUp: false, starting: undefined })
    if (fault === 'boot') this.#boot(this.#hosts.find(({ isUp }) => !isUp) ?? host)
    if (fault === 'partition') for (const one of this.#hosts) one.side = this.#pick([0, 1])
    if (fault === 'heal') for (const one of this.#hosts) one.side = 0
    if (fault === 'new host' && this.#hosts.length < 7) this.#addHost(true)
    if (fault === 'interrupt') this.#commands.clear()
    if (fault === 'lease') host.endTrial('interrupted')
    if (fault === 'command') this.#commands.add(this.#newCommand(host.side))
  }

  #work(host: SimulatedHost): void {
    const peers = this.#upOn(host.side)
    const { id = '' } = host.record.current ?? {}
    if (this.#broken.has(id) && host.record.current?.origin === undefined && host.endTrial('failed')) this.#fail(id)
    if (this.#random() < 0.6) host.learn(this.#pick(peers).record.plan)
    if (this.#random() < 0.3) host.copyReleases(peers)
    this.#step(host)
  }

  #step(host: SimulatedHost): boolean {
    const before = host.record.current?.id
    const step = host.step(this.#upOn(host.side))
    if (step?.type === 'stop' && step.reason === 'revert') this.#givenUp.add(before)
    if (step === undefined) return false
    this.#count('reason' in step ? `${step.type}: ${step.reason}` : step.type)
    const release = host.starting?.release.id
    if (release === undefined) return true
    assert(!this.#failed.has(release), 'a release that failed its trial has spread')
    assert(
      this.#facts.some((fact) => fact.counts && fact.type === 'rollout' && fact.release === release),
      'a release has spread before it passed',
    )
    return true
  }

  #advanceCommand(side: number): void {
    if (this.#commands.size === 0 && this.#random() < 0.4) this.#commands.add(this.#newCommand(side))
    if (this.#commands.size === 0) return
    const command = this.#pick([...this.#commands])
    if (command.next().done === true) this.#commands.delete(command)
  }

  *#newCommand(side: number): Command {
    const seen = deploymentOf(
      'shop',
      this.#upOn(side).map(({ answer }) => answer),
    )
    const chance = seen.running.length === 0 ? 0 : this.#random()
    if (chance < 0.65) yield* this.#rollOut(side, seen, undefined)
    else if (chance < 0.82) yield* this.#undeploy(side, seen)
    else {
      const target = rollbackOf(seen, seen.running)?.target
      if (target !== undefined && isGoodRelease(seen.plan, target)) yield* this.#rollOut(side, seen, target)
    }
  }

  *#rollOut(side: number, seen: Deployment, target: Release | undefined): Command {
    const when = { stamp: nextStamp(seen.plan, this.#now), serial: seen.serial + 1 }
    const givesFlags = seen.plan.hosts.length === 0 || (target === undefined && this.#random() < 0.4)
    const count = this.#pick(['all', 'all', 1, 2, 3] as const)
    const keep =
      this.#usesKeep && (givesFlags || seen.plan.rule === undefined) ? { count, on: WEB } : seen.plan.rule?.keep
    const placement = placeRollout(seen, when, givesFlags ? WEB : undefined, keep)
    const id = `r${this.#now}`
    const { id: release = id } = target ?? {}
    const isProven = target !== undefined
    const origin = target && originOf(target)
    const rollout: Rollout = {
      ...when,
      id,
      release,
      version: release,
      by: 'ada',
      at: 0,
      only: placement.only,
      origin,
      isProven,
      reverts: true,
      outcome: 'on trial',
    }
    const targets = this.#upOn(side).filter(({ self }) => placement.targets.some((one) => one.id === self.id))
    const fact: Fact = { type: 'rollout', counts: false, release, keep, added: targets.map(({ self }) => self) }
    this.#facts.push(fact)
    if (!isProven && this.#random() < 0.35) this.#broken.add(id)

    const changed: SimulatedHost[] = []
    const reaches = (host: SimulatedHost): boolean => this.#upOn(side).includes(host)
    const confirms = (host: SimulatedHost): boolean =>
      reaches(host) && host.record.current?.rollout?.id === id && host.record.current.rollout.outcome === 'on trial'
    for (const host of targets) {
      yield
      if (!reaches(host) || !changed.every(confirms)) break
      host.finishStart()
      const earlier = host.record.current?.rollout
      try {
        host.record = acceptOrder(
          host.record,
          sentFor(rollout),
          earlyChange(placement, rollout),
          host.self,
          host.closed,
        )
      } catch (error) {
        if (!(error instanceof GreenroomError)) throw error
        this.#count('refused order')
        break
      }
      if (earlier?.outcome === 'on trial') host.learn(rolloutChange('shop', { ...earlier, outcome: 'interrupted' }))
      changed.push(host)
      fact.counts ||= isProven
    }

    let hasPassed = changed.length === targets.length
    for (const host of changed) {
      yield
      hasPassed &&= confirms(host)
      if (hasPassed) host.closed = id
    }
    const verdict = rolloutChange('shop', { ...rollout, outcome: hasPassed ? 'passed' : 'interrupted' })
    for (const host of changed) {
      yield
      if (!reaches(host)) continue
      host.learn(hasPassed ? mergePlans(verdict, placement.change) : verdict)
      fact.counts ||= hasPassed
    }
    this.#count(`${isProven ? 'rollback' : 'deploy'} ${hasPassed ? 'passed' : 'ended early'}`)
  }

  *#undeploy(side: number, seen: Deployment): Command {
    const from = seen.hosts.length > 2 && this.#random() < 0.5 ? this.#pick(seen.hosts) : undefined
    const when = { stamp: nextStamp(seen.plan, this.#now), serial: seen.serial + 1 }
    this.#facts.push({ type: 'undeploy', counts: true, from })
    for (const host of this.#upOn(side)) {
      if (this.#upOn(side).includes(host)) host.learn(undeployChange('shop', when, from ? [from] : 'all'))
      yield
    }
  }

  #endFaults(): void {
    this.#commands.clear()
    for (const host of this.#hosts) {
      host.side = 0
      host.isUp = true
      host.endTrial('interrupted')
    }
  }

  #settle(): void {
    for (let round = 0; round < 20; round++) {
      // Twice around a ring brings every plan to every host.
      const ring = [...this.#hosts, ...this.#hosts]
      for (const [index, host] of ring.slice(1).entries()) host.learn(ring[index]!.record.plan)
      for (const host of this.#hosts) host.copyReleases(this.#hosts)
      // A start that ends in this round may let another host retire in the next.
      const wasStarting = this.#hosts.some(({ starting }) => starting !== undefined)
      const stepped = this.#hosts.map((host) => this.#step(host))
      if (!wasStarting && !stepped.includes(true)) return
    }
    assert.fail('the hosts do not come to rest')
  }

  #check(): void {
    const { release, candidates, count, isWanted } = this.#expected()
    const running = this.#hosts.filter(({ record }) => record.current !== undefined)
    assert.equal(new Set(this.#hosts.map(({ record }) => canonical(record.plan))).size, 1, 'the plans differ')
    const isLost = release !== undefined && !this.#hosts.some(({ record }) => keptRelease(record, release))
    if (isLost) {
      const added = this.#facts.flatMap((fact) =>
        fact.type === 'rollout' && fact.release === release ? [fact.added] : [],
      )
      const wasRemoved = ({ id }: HostRef): boolean =>
        this.#facts.some((fact) => fact.type === 'undeploy' && (fact.from?.id ?? id) === id)
      assert(added.at(-1)!.some(wasRemoved) || this.#givenUp.has(release), 'a release is lost without a cause')
      return this.#count('ends without any copy of its release')
    }
    for (const host of running) {
      assert(candidates.includes(host), `${host.self.name} should not run it`)
      assert.equal(host.record.current!.id, release, `${host.self.name} does not run the newest good release`)
      assert.deepEqual(keptRelease(host.record, release!)?.variables, [['KEY', `key of ${release}`]])
    }
    assert.equal(running.length, Math.min(count, candidates.length), 'too few or too many hosts run it')
    for (const { record } of this.#hosts.filter(({ self }) => release === undefined || isWanted.get(self.id) === false))
      assert.deepEqual(record.secrets ?? [], [], 'a host keeps variables that it does not need')
    this.#count(running.length === 0 ? 'ends undeployed' : 'ends running')
  }

  #expected() {
    const isWanted = new Map<string, boolean>()
    let last: Extract<Fact, { type: 'rollout' }> | undefined
    for (const fact of this.#facts.filter(({ counts }) => counts)) {
      if (fact.type === 'rollout') {
        last = fact
        for (const { id } of fact.added) isWanted.set(id, true)
      } else if (fact.from === undefined) {
        last = undefined
        isWanted.clear()
      } else isWanted.set(fact.from.id, false)
    }
    const { release, keep } = last ?? {}
    const candidates = this.#hosts.filter(
      ({ self }) => isWanted.get(self.id) ?? (keep !== undefined && self.tags.includes('web')),
    )
    return { release, isWanted, candidates, count: typeof keep?.count === 'number' ? keep.count : Infinity }
  }

  #boot(host: SimulatedHost): void {
    Object.assign(host, { isUp: true, starting: undefined })
    for (const peer of this.#upOn(host.side)) host.learn(peer.record.plan)
    host.endTrial('interrupted')
  }

  #fail(release: string): void {
    this.#failed.add(release)
    this.#count('failed trial')
  }

  #addHost(isWeb: boolean): void {
    this.#now += 1
    const name = `${this.#pick(['a', 'b', 'c'])}${this.#now}`
    this.#hosts.push(new SimulatedHost(hostNamed(name, { tags: isWeb ? ['web'] : [] })))
  }

  #upOn(side: number): SimulatedHost[] {
    return this.#hosts.filter((host) => host.isUp && host.side === side)
  }

  #count(event: string): void {
    this.#counts[event] = (this.#counts[event] ?? 0) + 1
  }

  #pick<T>(items: readonly T[]): T {
    return pick(this.#random, items)!
  }
}

/** Runs some seeds, and returns how often each kind of event has happened in all. */
export function simulate(seeds: readonly number[], events: number): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const seed of seeds) {
    const simulation = new Simulation(seed, counts)
    try {
      simulation.run(events)
      if (seed % 10 === 0) simulation.replaceHosts()
    } catch (cause) {
      throw new Error(`seed ${seed}: ${(cause as Error).message}`, { cause })
    }
  }
  return counts
}

export function sentFor(rollout: Rollout): SentRelease {
  const { release: id, serial, origin } = rollout
  const settings = { variables: { id, names: ['KEY'] } }
  return {
    release: { ...CODE, id, serial, origin, version: id, settings, rollout },
    variables: [['KEY', `key of ${id}`]],
  }
}

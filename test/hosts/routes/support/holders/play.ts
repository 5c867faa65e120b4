import { setTimeout as delay } from 'node:timers/promises'
import { profiles } from '../../../../../discovery/records/profile.ts'
import { eventually } from '../../../../support/eventually.ts'
import { deadline } from '../../../../support/headroom.ts'
import { startMachines } from '../../../support/machines.ts'
import { monotonic } from '../../../support/monotonic.ts'
import { startNameServer } from '../../../support/name-server.ts'
import { ARBITER_WORK, type Tenure } from '../../../support/tenures.ts'
import { freeze } from '../../../support/routes.ts'
import type { Result } from '../play.ts'
import {
  describeScenario,
  describeStep,
  PARTITION_MS,
  type Scenario,
  type Signal,
  type Site,
  type Step,
  type Target,
} from './draw.ts'
import { type Caller, Fleet, hostsFor, JOBS } from './fleet.ts'
import { brokenLaws, CLAIM, longestPause, type Period, programOf, SINGLETON } from './laws.ts'
import { Witness } from './witness.ts'

/** Limits on an idle machine: for the next holder after an orderly end and after a kill, and for a mesh to recover. */
const HANDOVER_MS = 2_000
const TAKEOVER_MS = 25_000
const RECOVERY_MS = 40_000
/** A step is over once each name has had one holder at a time for this long. */
const CALM_MS = 2_000
/** With `replicas`, a new caller does not vote for this long. */
const ABSTAIN_MS = profiles.lan.claimLease + profiles.lan.lease

const ENDLESS_WORK = [SINGLETON, ARBITER_WORK]

/** The present run of the singleton, and that of the arbiter's work. */
type Runs = Record<Target, Tenure>

/** Plays all steps, unless the mesh fails to recover from one. */
export async function play(scenario: Scenario): Promise<Result> {
  using machines = startMachines(hostsFor(scenario))
  await using names = await startNameServer(machines.hosts[0]!)
  const fleet = new Fleet(scenario, machines, names)
  using witness = new Witness(fleet.callers)
  const game = new Game(scenario, fleet, witness)
  await game.play().catch((error: unknown) => game.fail(String(error)))
  return {
    faults: [...brokenLaws(game.periods, witness.tenures()), ...game.faults],
    report: `${describeScenario(scenario)}\n${game.timeline()}`,
  }
}

/** Takes the steps, and checks that the work goes on. */
class Game {
  readonly periods: Period[] = [{ title: 'start', from: monotonic() }]
  readonly faults: string[] = []
  readonly #scenario: Scenario
  readonly #fleet: Fleet
  readonly #witness: Witness

  constructor(scenario: Scenario, fleet: Fleet, witness: Witness) {
    this.#scenario = scenario
    this.#fleet = fleet
    this.#witness = witness
  }

  async play(): Promise<void> {
    await this.#fleet.publish('right')
    await this.#startAll()
    let runs = await this.#recover()
    for (const step of this.#scenario.steps) {
      this.periods.push({ title: describeStep(step), from: monotonic() })
      const lasting = await this.#take(step, runs)
      runs = await this.#recover()
      if (lasting !== undefined) this.#expectSameRuns(lasting, runs)
      if (step.type === 'surge' || step.type === 'stop') this.#expectNoPause(step)
    }
  }

  fail(text: string): void {
    this.faults.push(`${this.periods.at(-1)!.title}: ${text}`)
  }

  /** The steps, starts, exits, runs of endless work and of jobs, and lines of the logs. */
  timeline(): string {
    const timeOf = (at: number): string => `${((at - this.periods[0]!.from) / 1_000).toFixed(2)} s`
    const tenures = this.#witness.tenures()
    const runs = tenures.filter(({ name, holder }) => name !== CLAIM || holder.startsWith(JOBS.name))
    const pausesOf = (from: number, until = monotonic()): string =>
      ENDLESS_WORK.map((name) => `${name} ${this.#pauseOf(name, from, until).toFixed(0)} ms`).join(', ')
    const events = [
      ...this.periods.map(({ from, title }, index) => ({
        at: from,
        text: `== ${title}; longest pauses: ${pausesOf(from, this.periods[index + 1]?.from)}`,
      })),
      ...this.#fleet.callers.map(({ startedAt, label }) => ({ at: startedAt, text: `${label} is up` })),
      ...this.#fleet.callers.flatMap(({ endedAt: at, label }) =>
        at === undefined ? [] : { at, text: `${label} has exited` },
      ),
      ...runs.map(({ name, from, until, holder, token }) => ({
        at: from,
        text: `${holder} runs '${name}' until ${timeOf(until)}, token ${token}`,
      })),
      ...this.#witness.log.map(({ at, program, text }) => ({ at, text: `${program} logs: ${text}` })),
      { at: monotonic(), text: '== end' },
    ]
    return events
      .toSorted((a, b) => a.at - b.at)
      .map(({ at, text }) => `${timeOf(at)}: ${text}`)
      .join('\n')
  }

  /** Returns the runs that must outlast the end of the step's fault, if there are such. */
  async #take(step: Step, runs: Runs): Promise<Runs | void> {
    const fleet = this.#fleet
    const run = runs['target' in step ? step.target : 'holder']
    const target = fleet.callers.find(({ label }) => label === programOf(run))!
    const others = this.#scenario.sites.filter((site) => site !== target.site)
    // This is never the hub, which comes first.
    const waiter = others.at(-1)!
    switch (step.type) {
      case 'throw in the work':
        target.program.type('throw')
        return await this.#expectHandover(run, target.site)
      case 'stop':
        return await this.#restart(target, 'SIGTERM', () => this.#expectHandover(run, target.site))
      case 'kill':
        return await this.#restart(target, 'SIGKILL', () => this.#expectSuccessor(run, deadline(TAKEOVER_MS)))
      case 'restart the hub':
        return await this.#restart(fleet.callerOn(this.#scenario.sites[0]!), step.signal)
      case 'restart all':
        await Promise.all(this.#services().map(async (caller) => await fleet.end(caller, step.signal)))
        await fleet.publish(step.ms > 0 ? 'empty' : 'right')
        await this.#startAll()
        await delay(step.ms)
        return await fleet.publish('right')
      case 'freeze': {
        using _ = freeze(target.program.pid)
        return await delay(step.ms)
      }
      case 'partition':
        return await this.#partition([target.site, ...others.slice(0, step.side - 1)], step)
      case 'refuse a newcomer':
        await fleet.end(fleet.callerOn(waiter), 'SIGTERM')
        return await this.#startRefused(waiter, step.ms)
      case 'refuse a job':
        await this.#startRefused(JOBS, step.ms)
        await this.#expectJobDone()
        return runs
      case 'mislead a newcomer':
        await fleet.end(fleet.callerOn(waiter), 'SIGTERM')
        await fleet.publish(step.name)
        await fleet.start(waiter)
        await delay(step.ms)
        return await fleet.publish('right')
      case 'surge':
        return await this.#surge(step)
      case 'replace a lost node':
        return await this.#replaceLost([target.site, ...others.slice(0, Math.ceil(others.length / 2))], step.ms)
    }
  }

  #services(): Caller[] {
    return this.#scenario.sites.map((site) => this.#fleet.callerOn(site))
  }

  async #startAll(): Promise<void> {
    await Promise.all(this.#scenario.sites.map(async (site) => await this.#fleet.start(site)))
  }

  /** Expects nothing of the time without a hub, in which some sites cannot talk. */
  async #restart(caller: Caller, signal: Signal, expectMeanwhile?: () => Promise<void>): Promise<void> {
    await Promise.all([this.#fleet.end(caller, signal), this.#fleet.isHub(caller.site) || expectMeanwhile?.()])
    await this.#fleet.start(caller.site)
  }

  /** A long partition lasts until the work has moved, if the other side is a majority that can talk. */
  async #partition(side: readonly Site[], { packets, ms }: Step & { type: 'partition' }): Promise<Runs | void> {
    using _ = this.#fleet.separate(side, packets === 'dropped' ? 'drop' : 'reject with tcp reset')
    await delay(ms)
    const hasHub = !side.some((site) => this.#fleet.isHub(site))
    const rest = this.#scenario.sites.filter((site) => !side.includes(site) && (site.hasPort || hasHub))
    if (ms < PARTITION_MS || !this.#isMajority(rest)) return
    const labels = rest.map((site) => this.#fleet.callerOn(site).label)
    const movedRuns = async (): Promise<Runs | undefined> => {
      const runs = await this.#soleRuns()
      return runs && Object.values(runs).every((run) => labels.includes(programOf(run))) ? runs : undefined
    }
    return await eventually('the majority works', movedRuns, TAKEOVER_MS)
  }

  /** The roll counts sites with a port. `replicas` and declared electors count all. */
  #isMajority(some: readonly Site[]): boolean {
    const { mode, sites } = this.#scenario
    const portsOf = (all: readonly Site[]): number => all.filter(({ hasPort }) => hasPort).length
    return 2 * portsOf(some) > portsOf(sites) && (mode === 'default' || 2 * some.length > sites.length)
  }

  async #surge({ pace, name }: Step & { type: 'surge' }): Promise<void> {
    const fleet = this.#fleet
    await fleet.publish(name)
    for (const batch of pace === 'at once' ? [this.#services()] : this.#services().map((old) => [old])) {
      await Promise.all(batch.map(async (old) => await fleet.surge(old)))
      await Promise.all(batch.map(async (old) => await fleet.end(old, 'SIGTERM')))
    }
    await fleet.publish('right')
  }

  /** The lost pods are stopped once their node is back. */
  async #replaceLost(side: readonly Site[], ms: number): Promise<void> {
    const lost = side.map((site) => this.#fleet.callerOn(site))
    {
      using _ = this.#fleet.separate(side, 'drop')
      await Promise.all(lost.map(async (old) => await this.#fleet.surge(old, { isListed: false })))
      await delay(ms)
    }
    const all = [...lost, ...this.#services()]
    await eventually('old and new pods see each other', () => seeEachOther(all), RECOVERY_MS)
    await Promise.all(lost.map(async (old) => await this.#fleet.end(old, 'SIGTERM')))
  }

  async #startRefused(site: Site, ms: number): Promise<void> {
    using _ = this.#fleet.separate([site], 'reject with tcp reset')
    await this.#fleet.start(site)
    await delay(ms)
  }

  async #expectJobDone(): Promise<void> {
    const { program, label } = this.#fleet.callerOn(JOBS)
    const { code } = await program.waitForExit(RECOVERY_MS)
    if (code !== 0 || !this.#witness.tenures().some((run) => programOf(run) === label)) this.fail(`${label} has failed`)
  }

  /** With `replicas`, the next holder may need the vote of the youngest caller. */
  async #expectHandover(run: Tenure, { cleanUpMs }: Site): Promise<void> {
    const youngest = Math.max(...this.#services().map(({ startedAt }) => startedAt))
    const abstainsMs = this.#scenario.mode === 'replicas' ? youngest + ABSTAIN_MS - monotonic() : 0
    await this.#expectSuccessor(run, Math.max(cleanUpMs, abstainsMs) + deadline(HANDOVER_MS))
  }

  async #expectSuccessor(run: Tenure, limitMs: number): Promise<void> {
    const from = monotonic()
    const find = (): Tenure | undefined => this.#runsSince(from, run.name).find(({ holder }) => holder !== run.holder)
    const ms = (await eventually('the next run begins', find, RECOVERY_MS))!.from - from
    if (ms > limitMs) this.fail(`the next run began after ${ms.toFixed(0)} ms, and not within ${limitMs.toFixed(0)}`)
  }

  /** Without an option, no orderly end costs a grace period, unless it is that of a hub. */
  #expectNoPause({ type }: Step): void {
    const { mode, layout } = this.#scenario
    if (mode !== 'default' || (type === 'stop' && layout !== 'pods')) return
    for (const name of ENDLESS_WORK) {
      const ms = this.#pauseOf(name, this.periods.at(-1)!.from, monotonic())
      if (ms > deadline(HANDOVER_MS)) this.fail(`'${name}' has paused for ${ms.toFixed(0)} ms`)
    }
  }

  /** Who returns takes nothing from those that have gone on. */
  #expectSameRuns(before: Runs, after: Runs): void {
    for (const target of ['holder', 'arbiter'] as const)
      if (after[target].holder !== before[target].holder)
        this.fail(`'${after[target].name}' has moved from ${before[target].holder} to ${after[target].holder}`)
  }

  /** Waits until all services see each other, each endless work has one run, and the claim passes on. */
  async #recover(): Promise<Runs> {
    await eventually('the services see each other', () => seeEachOther(this.#services()), RECOVERY_MS)
    const calmRuns = async (): Promise<Runs | undefined> => {
      const from = monotonic()
      const runs = await this.#soleRuns()
      const turns = this.#runsSince(from, CLAIM)
      const takesTurns = turns.length > 1 && turns.slice(1).every((turn, index) => turn.from > turns[index]!.until)
      return takesTurns && seeEachOther(this.#services()) ? runs : undefined
    }
    return (await eventually('all work runs, and the claim passes on', calmRuns, RECOVERY_MS))!
  }

  /** Watches for a while. Returns the runs if each endless work has had one for that time, and no other. */
  async #soleRuns(): Promise<Runs | undefined> {
    const from = monotonic()
    await delay(CALM_MS)
    const [holder, arbiter] = ENDLESS_WORK.map((name) => {
      const [run, ...more] = this.#runsSince(from, name)
      return more.length === 0 && run !== undefined && run.until - run.from > CALM_MS * 0.75 ? run : undefined
    })
    return holder && arbiter && { holder, arbiter }
  }

  #pauseOf(name: string, from: number, until: number): number {
    return longestPause(this.#runsSince(from, name), from, until)
  }

  #runsSince(from: number, name: string): Tenure[] {
    return this.#witness.tenures(from).filter((tenure) => tenure.name === name)
  }
}

function seeEachOther(callers: readonly Caller[]): boolean {
  const lastSight = ({ program }: Caller): string | undefined =>
    program.stdout.findLast((line) => line.startsWith('sees '))
  return callers.every((caller) => lastSight(caller) === `sees ${callers.length}`)
}

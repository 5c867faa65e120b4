import { setTimeout as delay } from 'node:timers/promises'
import { profiles } from '../../../../../discovery/records/profile.ts'
import { eventually } from '../../../../support/eventually.ts'
import { deadline } from '../../../../support/headroom.ts'
import { startMachines } from '../../../support/machines.ts'
import { monotonic } from '../../../support/monotonic.ts'
import { startNameServer } from '../../../support/name-server.ts'
import type { Tenure } from '../../../support/tenures.ts'
import type { Result } from '../play.ts'
import { describeScenario, describeStep, isLasting, type Scenario, type Site, type Step } from './draw.ts'
import { Fleet, JOBS } from './fleet.ts'
import { brokenLaws, CLAIM, type Period, programOf, SINGLETON } from './laws.ts'
import { Witness } from './witness.ts'

/** Limits on an idle machine: for the next holder after an orderly end and after a kill, and for a mesh to recover. */
const HANDOVER_MS = 1_000
const TAKEOVER_MS = 20_000
const RECOVERY_MS = 40_000
/** A step is over once each name has had one holder at a time for this long. */
const CALM_MS = 2_000
/** With `replicas`, a new caller does not vote for this long. */
const ABSTAIN_MS = profiles.lan.claimLease + profiles.lan.lease

/** Plays all steps, unless the mesh fails to recover from one. */
export async function play(scenario: Scenario): Promise<Result> {
  using machines = startMachines(1 + scenario.sites.length)
  await using names = await startNameServer(machines.hosts[0]!)
  const fleet = new Fleet(scenario, machines, names)
  using witness = new Witness(fleet.callers)
  const game = new Game(scenario, fleet, witness)
  await game.play().catch((error: unknown) => game.fail(String(error)))
  const evidence = { mode: scenario.mode, periods: game.periods, tenures: witness.tenures(), log: witness.log }
  return {
    faults: [...brokenLaws(evidence), ...game.faults],
    report: `${describeScenario(scenario)}\n${game.timeline()}`,
  }
}

/** Takes the steps, and checks that the work goes on. */
class Game {
  readonly periods: Period[] = [{ title: 'start', from: monotonic(), isDivided: false }]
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
    await Promise.all(this.#scenario.sites.map(async (site) => await this.#fleet.start(site)))
    let run = await this.#recover()
    for (const step of this.#scenario.steps) {
      this.periods.push({ title: describeStep(step), from: monotonic(), isDivided: isLasting(step) })
      await this.#take(step, run)
      run = await this.#recover()
    }
  }

  fail(text: string): void {
    this.faults.push(`${this.periods.at(-1)!.title}: ${text}`)
  }

  /** The steps, starts, exits, runs of the singleton and of jobs, and lines of the logs. */
  timeline(): string {
    const timeOf = (at: number): string => `${((at - this.periods[0]!.from) / 1_000).toFixed(2)} s`
    const runs = this.#witness
      .tenures()
      .filter(({ name, holder }) => name === SINGLETON || holder.startsWith(JOBS.name))
    const events = [
      ...this.periods.map(({ from, title }) => ({ at: from, text: `== ${title}` })),
      ...this.#fleet.callers.map(({ startedAt, label }) => ({ at: startedAt, text: `${label} is up` })),
      ...this.#fleet.callers.flatMap(({ endedAt: at, label }) =>
        at === undefined ? [] : { at, text: `${label} has exited` },
      ),
      ...runs.map(({ from, until, holder, token }) => ({
        at: from,
        text: `${holder} works until ${timeOf(until)}, token ${token}`,
      })),
      ...this.#witness.log.map(({ at, program, text }) => ({ at, text: `${program} logs: ${text}` })),
      { at: monotonic(), text: '== end' },
    ]
    return events
      .toSorted((a, b) => a.at - b.at)
      .map(({ at, text }) => `${timeOf(at)}: ${text}`)
      .join('\n')
  }

  async #take(step: Step, run: Tenure): Promise<void> {
    const fleet = this.#fleet
    const { site: holder, program } = fleet.callers.find(({ label }) => label === programOf(run))!
    const others = this.#scenario.sites.filter((site) => site !== holder)
    // This is never the hub, which comes first.
    const waiter = others.at(-1)!
    switch (step.type) {
      case 'throw in the work':
        program.type('throw')
        return await this.#expectHandover(run, holder)
      case 'stop the holder':
        if (fleet.isHub(holder)) return await this.#restartHub('SIGTERM')
        await Promise.all([fleet.end(holder, 'SIGTERM'), this.#expectHandover(run, holder)])
        await fleet.start(holder)
        return
      case 'kill the holder':
        if (fleet.isHub(holder)) return await this.#restartHub('SIGKILL')
        await Promise.all([fleet.end(holder, 'SIGKILL'), this.#expectSuccessor(run, deadline(TAKEOVER_MS))])
        await fleet.start(holder)
        return
      case 'restart the hub':
        return await this.#restartHub(step.signal)
      case 'partition':
        return await this.#partition([holder, ...others.slice(0, step.side - 1)], step)
      case 'refuse a newcomer':
        await fleet.end(waiter, 'SIGTERM')
        return await this.#startRefused(waiter, step.ms)
      case 'refuse a job':
        await this.#startRefused(JOBS, step.ms)
        return await this.#expectJobDone()
      case 'mislead a newcomer':
        await fleet.end(waiter, 'SIGTERM')
        await fleet.publish(step.name)
        await fleet.start(waiter)
        await delay(step.ms)
        return await fleet.publish('right')
    }
  }

  /** Without their hub, the other sites cannot talk. */
  async #restartHub(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const hub = this.#scenario.sites[0]!
    this.periods.at(-1)!.isDivided = true
    await this.#fleet.end(hub, signal)
    await this.#fleet.start(hub)
  }

  /** A long partition lasts until the work has moved, if the other side is a majority that can talk. */
  async #partition(side: readonly Site[], { packets, ms }: Step & { type: 'partition' }): Promise<void> {
    using _ = this.#fleet.separate(side, packets === 'dropped' ? 'drop' : 'reject with tcp reset')
    await delay(ms)
    const rest = this.#scenario.sites.filter((site) => !side.includes(site))
    if (ms < TAKEOVER_MS || rest.length <= side.length || !rest.some(({ hasPort }) => hasPort)) return
    const labels = rest.map((site) => this.#fleet.callerOn(site).label)
    const hasMoved = (): boolean =>
      this.#runsSince(monotonic() - CALM_MS).some((run) => labels.includes(programOf(run)))
    await eventually('the majority works', hasMoved, TAKEOVER_MS)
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
    const { mode, sites } = this.#scenario
    const youngest = Math.max(...sites.map((site) => this.#fleet.callerOn(site).startedAt))
    const abstainsMs = mode === 'replicas' ? youngest + ABSTAIN_MS - monotonic() : 0
    await this.#expectSuccessor(run, Math.max(cleanUpMs, abstainsMs) + deadline(HANDOVER_MS))
  }

  async #expectSuccessor(run: Tenure, limitMs: number): Promise<void> {
    const from = monotonic()
    const find = (): Tenure | undefined => this.#runsSince(from).find(({ holder }) => holder !== run.holder)
    const ms = (await eventually('the next run begins', find, RECOVERY_MS))!.from - from
    if (ms > limitMs) this.fail(`the next run began after ${ms.toFixed(0)} ms, and not within ${limitMs.toFixed(0)}`)
  }

  /** Waits until all services see each other, one runs the singleton, and the claim passes on. Returns that run. */
  async #recover(): Promise<Tenure> {
    const { sites } = this.#scenario
    const seesAll = (site: Site): boolean =>
      this.#fleet.callerOn(site).program.stdout.findLast((line) => line.startsWith('sees ')) === `sees ${sites.length}`
    await eventually('the services see each other', () => sites.every(seesAll), RECOVERY_MS)
    const soleRun = async (): Promise<Tenure | undefined> => {
      const from = monotonic()
      await delay(CALM_MS)
      const [run, ...more] = this.#runsSince(from)
      const turns = this.#witness.tenures(from).filter(({ name }) => name === CLAIM)
      const takesTurns = turns.length > 1 && turns.slice(1).every((turn, index) => turn.from > turns[index]!.until)
      const isSole = more.length === 0 && run !== undefined && run.until - run.from > CALM_MS * 0.75
      return isSole && takesTurns && sites.every(seesAll) ? run : undefined
    }
    return (await eventually('one service works, and the claim passes on', soleRun, RECOVERY_MS))!
  }

  #runsSince(from: number): Tenure[] {
    return this.#witness.tenures(from).filter(({ name }) => name === SINGLETON)
  }
}

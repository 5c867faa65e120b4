import { setTimeout as delay } from 'node:timers/promises'
import { profiles } from '../../../../discovery/records/profile.ts'
import { deadline } from '../../../support/headroom.ts'
import { whyNoFirewall } from '../../support/firewall.ts'
import { monotonic } from '../../support/monotonic.ts'
import { makeNetwork, whyNoNetwork } from '../../support/network.ts'
import { brokenTenures, type Held, tenuresOf } from '../../support/tenures.ts'
import type { Death } from '../fixtures/member.ts'
import { checkPairs } from './check-pairs.ts'
import { after, allHaveRoutes, describeScenario, describeStep, haveRoute, type Scenario, type Step } from './layout.ts'
import { World } from './world.ts'

/** The time limit of a scenario, on an idle machine. */
export const SCENARIO_MS = 400_000
/** After routes have returned, a verdict from the time without them may still come for this long. */
const MERGE_MS = profiles.lan.claimLease + profiles.lan.lease
/** The time in which each name must get a holder, on an idle machine. */
const GRANT_MS = 30_000
/** Lines of each program's log that a failure shows. */
const LOG_LINES = 15

/** A time of the machine's monotonic clock. */
interface Span {
  readonly from: number
  until: number
}

export interface Result {
  /** Empty if all laws have held. */
  readonly faults: readonly string[]
  /** The scenario, what has happened, and the ends of the logs. */
  readonly report: string
}

export function whyNoScenario(): string | undefined {
  const reason = whyNoNetwork()
  if (reason !== undefined) return reason
  using network = makeNetwork(1)
  return whyNoFirewall(network.hosts[0]!)
}

/** Plays a scenario up to the first round that breaks a law. */
export async function play(scenario: Scenario): Promise<Result> {
  const tasks = {
    root: ['reportDeaths', 'reportStalls', 'listen', 'holdClaim'],
    child: ['listen', 'runSingleton'],
  } as const
  using world = new World(scenario.sites, { tasks })
  const game = new Game(world, ['claim', 'singleton'])
  const faults: string[] = []
  for (const steps of scenario.rounds) {
    faults.push(...(await game.playRound(steps).catch((error: unknown) => [String(error)])))
    if (faults.length > 0) break
  }
  const logs = world.programs.flatMap(({ program }) => program.stderr.slice(-LOG_LINES))
  return { faults, report: [describeScenario(scenario), ...game.notes, ...logs].join('\n') }
}

/** Takes steps, and is the witness outside the mesh. */
class Game {
  readonly notes: string[] = []
  readonly #world: World
  readonly #names: readonly string[]
  readonly #startedAt = monotonic()
  /** The times in which every pair had a route. */
  readonly #connected: Span[] = [{ from: this.#startedAt, until: Infinity }]

  constructor(world: World, names: readonly string[]) {
    this.#world = world
    this.#names = names
  }

  async playRound(steps: readonly Step[]): Promise<string[]> {
    const from = monotonic()
    for (const step of steps) await this.#take(step)
    const faults = await checkPairs(this.#world, (text) => this.#note(text))
    if (faults.length === 0 && allHaveRoutes(this.#world.layout)) faults.push(...(await this.#awaitHolders()))
    return [...this.#brokenTenures(), ...this.#wrongDeaths(from, steps), ...faults]
  }

  async #take(step: Step): Promise<void> {
    this.#note(describeStep(step))
    const span = this.#connected.at(-1)!
    if (!allHaveRoutes(after(this.#world.layout, step))) span.until = Math.min(span.until, monotonic())
    await this.#world.take(step)
  }

  /** Without holders, the witness would have nothing to judge. */
  async #awaitHolders(): Promise<string[]> {
    if (this.#connected.at(-1)!.until < Infinity)
      this.#connected.push({ from: monotonic() + MERGE_MS, until: Infinity })
    const from = Math.max(monotonic(), this.#connected.at(-1)!.from)
    const isPassedOn = (name: string): boolean =>
      tenuresOf(this.#reports<Held>('held').filter((held) => held.name === name && held.at > from)).length > 1
    while (!this.#names.every(isPassedOn) && monotonic() < from + deadline(GRANT_MS)) await delay(250)
    this.#note('the wait for holders is over')
    return this.#names.filter((name) => !isPassedOn(name)).map((name) => `the ${name} is not passed on`)
  }

  #brokenTenures(): string[] {
    return brokenTenures(tenuresOf(this.#reports<Held>('held')))
  }

  #wrongDeaths(from: number, steps: readonly Step[]): string[] {
    const ended = steps.flatMap((step) => (step.type === 'kill' || step.type === 'stop' ? [step.site.name] : []))
    const faults: string[] = []
    for (const { name, seenBy, by, at } of this.#reports<Death>('death')) {
      if (at < from || ended.includes(siteOf(name))) continue
      const text = `${seenBy} takes the living ${name} for dead on the word of ${by} at ${this.#timeOf(at)}`
      const hadRoute = steps.length === 1 && steps[0]!.type === 'cut' && this.#hasRoute(name, by)
      if (hadRoute || this.#connected.some((span) => contains(span, at))) faults.push(text)
      else this.#note(`${text}, for lack of a route`)
    }
    return faults
  }

  /** After a cut, a pair that still has a route has had one for the whole round. */
  #hasRoute(dead: string, judge: string | undefined): boolean {
    const { layout } = this.#world
    const [a, b] = [dead, judge ?? ''].map((root) => layout.sites.find(({ name }) => name === siteOf(root)))
    return a !== undefined && b !== undefined && haveRoute(layout, a, b)
  }

  /** A child's lines reach the output of its root. */
  #reports<Report extends Held | Death>(type: Report['type']): Report[] {
    const start = `{"type":"${type}"`
    const lines = this.#world.programs.flatMap(({ program }) => program.stdout)
    // A kill may cut the last line short.
    return lines
      .filter((line) => line.startsWith(start) && line.endsWith('}'))
      .map((line) => JSON.parse(line) as Report)
  }

  #note(text: string): void {
    this.notes.push(`${this.#timeOf(monotonic())}: ${text}`)
  }

  #timeOf(at: number): string {
    return `${((at - this.#startedAt) / 1_000).toFixed(1)} s`
  }
}

function siteOf(root: string): string {
  return root.replace(/-up$/, '')
}

function contains({ from, until }: Span, at: number): boolean {
  return from <= at && at < until
}

// Gives random commands for one deployment, one at a time, and tells the model of each.
import { setTimeout as delay } from 'node:timers/promises'
import { between, pick, type Rng, seeded } from '../../../simulator/rng.ts'
import {
  DEPLOYING_VERSION,
  HOST_MISSED_VERDICT,
  MESH_IS_UNREACHABLE,
  NO_HOST_HAS_DEPLOYMENT,
  RELEASE_GETS_NEW_TRIAL,
} from '../../../support/lines.ts'
import type { Program } from '../../../support/program.ts'
import { deck } from './deck.ts'
import { type Fleet, ROLLOUT_MS } from './fleet.ts'
import { type Effect, RolloutModel } from './rollout-model.ts'
import { type Flaw, type TracedProject, TRIAL_MS } from './traced-project.ts'

type Signal = 'SIGINT' | 'SIGKILL'

interface Command {
  readonly verb: 'deploy' | 'rollback' | 'rollback --to' | 'undeploy'
  readonly flaw?: Flaw
  readonly signal?: Signal
}

const COMMANDS: readonly Command[] = [
  { verb: 'deploy' },
  { verb: 'deploy' },
  { verb: 'deploy', flaw: 'throws at the start' },
  { verb: 'deploy', flaw: 'crashes after seconds' },
  { verb: 'deploy', flaw: 'crashes on the second host' },
  { verb: 'deploy', signal: 'SIGINT' },
  { verb: 'deploy', signal: 'SIGKILL' },
  { verb: 'rollback' },
  { verb: 'rollback --to' },
  { verb: 'rollback --to', signal: 'SIGINT' },
  { verb: 'rollback', signal: 'SIGKILL' },
  { verb: 'undeploy' },
  { verb: 'undeploy' },
  { verb: 'undeploy', signal: 'SIGKILL' },
]
/** When a signal comes: after a rollout has reached its first host, or after the start of an undeploy. */
const SIGNAL_MS = { deploy: 10_000, rollback: 2_500, 'rollback --to': 2_500, undeploy: 1_500 }
/** Together they outlast several faults in a row. */
const MAX_ATTEMPTS = 30
const RETRY_MS = 3_000
/** How many releases a host keeps, the running one included. */
const KEPT_RELEASES = 5
const ORDER = new RegExp(`${DEPLOYING_VERSION} (\\w+) to (\\w+)`, 'g')

interface Ending {
  readonly code: number | null
  readonly output: string
  /** Each host that the command has begun to change. */
  readonly orders: readonly { readonly version: string; readonly host: string }[]
  readonly signalledAt: number | undefined
}

export class Operator {
  readonly model = new RolloutModel()
  readonly project: TracedProject
  readonly keep: number | 'all'
  /** Each command, and whether it has taken effect. */
  readonly happened: string[] = []
  /** The first line of each error. Faults excuse most of them, so they are only reported. */
  readonly errors: string[] = []
  /** When the last command with an unknown effect has ended. */
  doubtedAt = 0
  readonly #fleet: Fleet
  readonly #random: Rng
  readonly #draw: () => Command
  /** By edition. */
  readonly #versions: (string | undefined)[] = []

  constructor(fleet: Fleet, project: TracedProject, keep: number | 'all', seed: number) {
    this.project = project
    this.keep = keep
    this.#fleet = fleet
    this.#random = seeded(seed)
    this.#draw = deck(seeded(~seed), COMMANDS)
  }

  async giveRandom(count: number): Promise<void> {
    const commands = Array.from({ length: count }, this.#draw)
    // A later deploy hides whether an undeploy would have reached every host.
    if (this.#random() < 0.5) commands.sort((a, b) => Number(a.verb === 'undeploy') - Number(b.verb === 'undeploy'))
    for (const command of commands) {
      const lacksSubject = command.verb !== 'deploy' && this.model.passed.length === 0
      if (lacksSubject) await this.give({ verb: 'deploy' })
      await this.give(command)
    }
  }

  async give(command: Command): Promise<Effect> {
    const effect = await this.#carryOut(command)
    if (effect === 'maybe') this.doubtedAt = Date.now()
    const event = `${Object.values(command).join(', ')}: ${effect}`
    this.happened.push(event)
    this.#fleet.note(`${this.project.name}: ${event}; it may settle on ${[...this.model.possible].join(' or ')}`)
    return effect
  }

  async #carryOut(command: Command): Promise<Effect> {
    if (command.verb === 'deploy') return await this.#deploy(command)
    if (command.verb === 'undeploy') return await this.#undeploy(command)
    return await this.#rollBack(command)
  }

  async #deploy(command: Command): Promise<Effect> {
    const { project, model } = this
    const edition = model.nextEdition()
    const givesRule = this.#random() < 0.5 || model.possible.has('undeployed')
    const rule = givesRule ? ['--on', 'tag=web', '--keep', String(this.keep)] : []
    const settings = ['--group', project.name, '--env', `EDITION=${edition}`, '--drain', '3s']
    const trial = ['--revert', '--trial', `${TRIAL_MS}ms`]
    using _ = project.edit(edition, command.flaw)
    const ending = await this.#run(command, ['deploy', ...project.args, ...rule, ...settings, ...trial])

    const sentTo = ending.orders.map(({ host }) => host)
    const hasMetFlaw = command.flaw === 'crashes on the second host' ? sentTo.length > 1 : command.flaw !== undefined
    if (hasMetFlaw && ending.code === 0) throw new Error(`${project.name} ${edition} has passed, but ${command.flaw}`)
    const effect = hasMetFlaw ? 'no' : this.#effectOfDeploy(edition, ending)
    this.#versions[edition] = ending.orders[0]?.version
    model.deployed(edition, effect, sentTo)
    return effect
  }

  #effectOfDeploy(edition: number, { code, output, orders, signalledAt }: Ending): Effect {
    if (code === 0) return 'yes'
    if (signalledAt === undefined) return output.includes(HOST_MISSED_VERDICT) ? 'maybe' : 'no'
    const lastStart = this.project.starts().find((one) => one.edition === edition && one.host === orders.at(-1)?.host)
    return lastStart !== undefined && lastStart.at + TRIAL_MS < signalledAt ? 'maybe' : 'no'
  }

  /** Without `--to`, the target depends on the hosts that the laptop can see. So the command's output tells it. */
  async #rollBack(command: Command): Promise<Effect> {
    const { project, model } = this
    const wanted = command.verb === 'rollback --to' ? pick(this.#random, model.passed.slice(-4, -1)) : undefined
    const to = wanted === undefined ? [] : ['--to', this.#versions[wanted]!]
    const at = Date.now()
    const { code, output, orders } = await this.#run(command, [
      'deploy',
      project.name,
      '--rollback',
      '--restore-env',
      ...to,
    ])
    const hasWarned = output.includes(RELEASE_GETS_NEW_TRIAL)
    // The hosts in sight may keep no good release, as after an undeploy.
    const lacksGood = orders.some(({ host }) => !this.#keptEarlierGood(host, at))
    const isNewTrial = wanted === undefined && hasWarned && lacksGood

    const editions = new Set(orders.map(({ version }) => this.#versions.indexOf(version)))
    const effect = code === 0 && editions.size === 1 ? 'yes' : 'maybe'
    for (const edition of editions) {
      if (isNewTrial) model.triedAgain(edition)
      const isWrong = wanted === undefined ? model.isRejected(edition) : edition !== wanted
      if (isWrong) throw new Error(`'${command.verb}' must not take ${project.name} to edition ${edition}`)
      model.rolledBack(edition, effect, at)
    }
    return editions.size === 0 ? 'no' : effect
  }

  /** Whether, at that time, a host kept a good release besides the one that it ran. */
  #keptEarlierGood(host: string, at: number): boolean {
    const starts = this.project.starts().filter((start) => start.host === host && start.at < at)
    const newestFirst = [...new Set(starts.toSorted((a, b) => b.at - a.at).map(({ edition }) => edition))]
    return newestFirst.slice(1, KEPT_RELEASES).some((edition) => this.model.passed.includes(edition))
  }

  async #undeploy(command: Command): Promise<Effect> {
    const { code, output } = await this.#run(command, ['undeploy', this.project.name])
    if (output.includes(NO_HOST_HAS_DEPLOYMENT)) return 'no'
    const effect = code === 0 ? 'yes' : 'maybe'
    const confirmedBy = Array.from(output.matchAll(/^(\w+): \w+ is undeployed/gm), ([, host]) => host!)
    this.model.undeployed(effect, confirmedBy)
    return effect
  }

  /** Repeats a command that finds no host at all, because that would test nothing. */
  async #run(command: Command, args: readonly string[]): Promise<Ending> {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const ending = await this.#runOnce(command, args)
      if (!ending.output.includes(MESH_IS_UNREACHABLE)) return ending
      await delay(RETRY_MS)
    }
    throw new Error(`the laptop has reached no host in ${MAX_ATTEMPTS} attempts`)
  }

  async #runOnce(command: Command, args: readonly string[]): Promise<Ending> {
    const program = await this.#fleet.start(...args)
    const exit = program.waitForExit(ROLLOUT_MS)
    const signalledAt = await this.#interrupt(command, program, exit)
    const { code } = await exit
    const output = [...program.stdout, ...program.stderr].join('\n')
    this.errors.push(...program.stderr.filter((line) => line.startsWith('greenroom: ')))
    const orders = Array.from(output.matchAll(ORDER), ([, version, host]) => ({ version: version!, host: host! }))
    return { code, output, orders, signalledAt }
  }

  /** Returns the time of the signal, if the command has lived to get one. */
  async #interrupt({ verb, signal }: Command, program: Program, exit: Promise<unknown>): Promise<number | undefined> {
    if (signal === undefined) return undefined
    const afterMs = between(this.#random, 0, SIGNAL_MS[verb])
    // A command that reaches no host ends without that line, and its exit tells why.
    if (verb !== 'undeploy') await program.waitForLine(DEPLOYING_VERSION, ROLLOUT_MS).catch(() => {})
    if ((await Promise.race([exit, delay(afterMs, 'due')])) !== 'due') return undefined
    this.#fleet.note(`${signal} to the command for ${this.project.name}`)
    program.kill(signal)
    return Date.now()
  }
}

import { type ActorRef, currentSignal, failAfter } from '../../index.ts'
import type { MemberSnapshot } from '../../observe.ts'
import { MAX_ASKED_AT_ONCE } from '../../nursery/inspect/ask-all.ts'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'
import { DRAIN_WAIT_MS, END_MS, SUCCESSOR_WAIT_MS } from '../kit/mesh/act-timeouts.ts'
import { awaitSuccessor, runOf } from '../kit/mesh/await-successor.ts'
import { chooseTargets, printTargets } from '../kit/mesh/choose-actors.ts'
import { findEach, splitNames } from '../kit/mesh/find-one.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { withMesh } from '../kit/mesh/with-mesh.ts'
import type { Output } from '../kit/output/output.ts'
import { showRef } from '../kit/output/text.ts'
import type { ControlOptions } from '../declare/control.ts'
import { badOption, CommandError, describeFailure, EXIT, exitCodeOf } from '../kit/command-error.ts'

/** An actor that was ended, as `cancel`, `drain` and `kill` print it with `--json`. */
interface EndReport {
  readonly name: string
  readonly id: string
  readonly act: 'cancel' | 'drain' | 'kill'
  readonly reason: string | null
}

/** One of several actors, in the array that `--json` prints. */
interface EachReport extends EndReport {
  /** Why it was not ended, or not replaced. */
  readonly failure: string | null
  readonly successor: ActorRef | null
}

type Act = EndReport['act']
type EndOptions = ControlOptions['drain']

const WORDS = {
  cancel: { done: 'was asked to end', planned: 'would be asked to end' },
  drain: { done: 'has finished its calls and is stopping', planned: 'would be drained' },
  kill: { done: 'was killed', planned: 'would be killed' },
} as const

export async function cancel(given: readonly string[], options: ControlOptions['cancel']): Promise<number> {
  return await end('cancel', given, options)
}

export async function kill(given: readonly string[], options: ControlOptions['kill']): Promise<number> {
  return await end('kill', given, options)
}

export async function drain(given: readonly string[], options: ControlOptions['drain']): Promise<number> {
  if (options.wait !== undefined && options.rolling !== true) throw badOption('--wait requires --rolling')
  return await end('drain', given, options)
}

/** The mesh events record the operator. Returns the exit code, which is that of the first failure. */
async function end(act: Act, given: readonly string[], options: EndOptions): Promise<number> {
  const { where, dryRun = false, rolling = false } = options
  if (given.length === 0 && where === undefined)
    throw new CommandError('WRONG_USAGE', EXIT.usage, `name the actors to ${act}, or choose them with --where`)
  return await withMesh(options, async (meshView, output) => {
    const members = meshView.members()
    const words = splitNames(
      given,
      members.map(({ name }) => name),
    )
    const named = given.length === 0 ? members : findEach(members, given, rolling || where !== undefined)
    // A host stops its instances itself, and lets them finish their HTTP requests first.
    const targets = chooseTargets(named, where ?? [], members, 'descendants and instances')
    if (dryRun) return await printTargets(targets, WORDS[act].planned, output)
    const ending = new Ending(act, options, meshView, output)
    if (rolling) return await ending.inTurn(targets)
    return words.length === 1 && where === undefined ? await ending.only(targets[0]!) : await ending.atOnce(targets)
  })
}

/** Ends actors in one way, and prints the outcome of each. */
class Ending {
  readonly #act: Act
  readonly #options: EndOptions
  readonly #meshView: MeshView
  readonly #output: Output
  #code: number = EXIT.done

  constructor(act: Act, options: EndOptions, meshView: MeshView, output: Output) {
    this.#act = act
    this.#options = options
    this.#meshView = meshView
    this.#output = output
  }

  /** A failure is the command's error. */
  async only(member: MemberSnapshot): Promise<void> {
    await this.#end(member)
    if (this.#output.json) await this.#output.document(this.#reportOf(member))
  }

  async atOnce(targets: readonly MemberSnapshot[]): Promise<number> {
    const each = (member: MemberSnapshot): Promise<EachReport> => this.#attempt(member, () => this.#end(member))
    return await this.#finish(await mapConcurrently(targets, MAX_ASKED_AT_ONCE, each))
  }

  /** Stops at the first failure, so that a release that cannot start takes down one actor only. */
  async inTurn(targets: readonly MemberSnapshot[]): Promise<number> {
    const reports: EachReport[] = []
    for (const member of targets)
      reports.push(
        this.#code === EXIT.done
          ? await this.#attempt(member, () => this.#replace(member))
          : this.#failed(member, 'was left running, because of the failure before it'),
      )
    return await this.#finish(reports)
  }

  async #end(member: MemberSnapshot): Promise<void> {
    const act = this.#act
    const { observer } = this.#meshView
    const { reason, within, timeout = act === 'drain' ? DRAIN_WAIT_MS : END_MS } = this.#options
    const how = { ...(reason === undefined ? {} : { reason }), ...(within === undefined ? {} : { drainMs: within }) }
    const outcome = await failAfter(timeout, async () => await observer[act](member, how))
    if (outcome?.complete === false) {
      const message = `${showRef(member)} is stopping, but not all calls had finished or been confirmed (its log says which): --within gives them more time`
      throw new CommandError('DRAIN_INCOMPLETE', EXIT.timeOver, message, {
        actor: { name: member.name, id: member.id },
      })
    }
    await this.#say(`${showRef(member)} ${WORDS[act].done}`)
  }

  async #replace(member: MemberSnapshot): Promise<ActorRef | void> {
    await this.#meshView.refresh()
    const before = this.#meshView.members()
    // A supervisor's strategy may have restarted it with an earlier one.
    if (!before.some((live) => runOf(live) === runOf(member)))
      return await this.#say(`${showRef(member)} has ended already`)
    await this.#end(member)
    const { name, id } = await awaitSuccessor(this.#meshView, member, before, this.#options.wait ?? SUCCESSOR_WAIT_MS)
    await this.#say(`${showRef(member)} is replaced by ${showRef({ name, id })}`)
    return { name, id }
  }

  async #attempt(member: MemberSnapshot, step: () => Promise<ActorRef | void>): Promise<EachReport> {
    try {
      return { ...this.#reportOf(member), failure: null, successor: (await step()) ?? null }
    } catch (error) {
      currentSignal().throwIfAborted()
      if (this.#code === EXIT.done) this.#code = exitCodeOf(error)
      return this.#failed(member, describeFailure(error))
    }
  }

  #failed(member: MemberSnapshot, failure: string): EachReport {
    const name = showRef(member)
    if (!this.#output.json) this.#output.note(failure.startsWith(name) ? failure : `${name}: ${failure}`)
    return { ...this.#reportOf(member), failure, successor: null }
  }

  #reportOf({ name, id }: MemberSnapshot): EndReport {
    return { name, id, act: this.#act, reason: this.#options.reason ?? null }
  }

  async #say(line: string): Promise<void> {
    if (!this.#output.json) await this.#output.line(line)
  }

  async #finish(reports: readonly EachReport[]): Promise<number> {
    if (this.#output.json) await this.#output.document(reports)
    return this.#code
  }
}

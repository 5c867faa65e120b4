import { inspect } from 'node:util'
import { baseNameOf } from '../../durable/kind/run-names.ts'
import { visible } from '../../node/actor/safe-text.ts'
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import type { TestMesh } from '../test-mesh.ts'
import { type CheckWorkflowsOptions, readCheckOptions } from './check-options.ts'
import type { PossibleFault } from './faults.ts'
import type { PlayOptions, PlayResult } from './play.ts'

/** The default `timeoutMs` of `checkWorkflows`. @limit Option */
const PLAY_MS = 10_000
/** Faults or names that an error lists. */
const LISTED = 20

/** What {@link checkWorkflows} has tried. */
export interface WorkflowCheckReport {
  /** The words of each fault that the scenario has withstood. */
  readonly faults: readonly string[]
}

/** `checkWorkflows` has found a problem. `cause` is the scenario's error, if it has thrown. Code `WORKFLOW_CHECK_FAILED`. */
export class WorkflowCheckFailed extends GreenroomError {
  /** The fault's words, for the option `only`. It is undefined if the problem needs no fault. */
  readonly fault: string | undefined

  constructor(message: string, fault?: string, cause?: unknown) {
    super('WORKFLOW_CHECK_FAILED', message, cause === undefined ? undefined : { cause })
    this.fault = fault
  }
}

/**
 * Tries a scenario under each fault that its runs can meet, one at a time. It plays the scenario without a fault, and
 * then once for each fault, always as the actor of a fresh test mesh with an empty store. So the scenario must
 * reset its mocks, and assert what holds however its runs end.
 *
 * - `crash`: a step has had its effect, but its result is lost. The run replays, and the step runs again.
 * - `failure`: a step throws for good, without its effect. A step with `attempts: Infinity` is spared.
 * - `lost-answer`: the same, but after its effect, as when a server has acted and each answer times out.
 * - `cancel`: the topmost run is cancelled before a step, after its effect, or at a wait. After its effect, a step throws
 *   `Cancelled` if it has used `currentSignal()` or called an entity, as an aborted request does.
 *
 * A stuck run fails the check too. So does code that takes another path in any of up to 100 replays without effects.
 * In those, `Date.now()`, `new Date()` and `Temporal.Now` jump ahead by up to years. Those globals are wrapped meanwhile,
 * but other code reads the usual time.
 *
 * Time skips ahead while all runs wait, and the scenario is in `result()`, `watch()` or `sleep`, or polls. It never skips
 * while a step works, so let a slow mock use `sleep`. It also waits for the scenario's HTTP requests, files, programs and
 * real timers. The clock waits one second for other work, such as a query. It does not wait if the scenario also awaits
 * `result()`. A response's body may never end, so it holds time back only in the first half of `timeoutMs`.
 *
 * @param scenario gets the play's mesh, as for `actAs`. It must start its runs in the same order each time.
 * @throws WorkflowCheckFailed for the first fault that breaks the scenario or makes it hang, with the run's tree. Also if
 *   the scenario starts no run, no topmost run succeeds without a fault, or a play does not reach its fault
 * @throws InvalidArgument when an option is invalid or selects nothing, or while another check or a fake clock is in use
 * @example
 * ```ts
 * let sent = new Set<string>()
 * const mail = workflow(import.meta, 'mail', (flow) =>
 *   flow.step('send', ({ id }) => void sent.add(id), { attempts: Infinity }),
 * )
 * await checkWorkflows({ modules: [mail] }, async () => {
 *   sent = new Set()
 *   await mail.get('17').start()
 *   const isSent = await mail.get('17').result().then(() => true, () => false)
 *   if (sent.size !== (isSent ? 1 : 0)) throw new Error(`${sent.size} mails were sent`)
 * })
 * ```
 */
export async function checkWorkflows(
  options: CheckWorkflowsOptions,
  scenario: (mesh: TestMesh) => unknown,
): Promise<WorkflowCheckReport> {
  const { faults, steps, only, mustSucceed = true, timeoutMs = PLAY_MS, ...mesh } = readCheckOptions(options, scenario)
  const plays: PlayOptions = { mesh, scenario, mustSucceed, timeoutMs, replayed: new Set() }
  const possible = await playFirst({ ...plays, fault: only })
  if (only !== undefined) return { faults: [only] }
  const planned = selectFaults(possible, faults, steps)
  return { faults: await playEach(planned, { ...plays, mesh: { ...mesh, logLevel: mesh.logLevel ?? 'error' } }) }
}

/** Loads the code for workflows on first use. */
async function play(options: PlayOptions): Promise<PlayResult> {
  const loaded = await import('./play.ts')
  return await loaded.play(options)
}

/** Returns the faults that the scenario's runs can meet. */
async function playFirst(options: PlayOptions): Promise<readonly PossibleFault[]> {
  const { fault } = options
  const { finding, possible, met } = await play(options)
  if (finding !== undefined) throw failureOf(finding, met && fault)
  if (fault === undefined || met !== undefined) return possible
  const known = possible.map(({ words }) => words)
  throw new InvalidArgument(`only: the scenario has not reached ${quote(fault)}. Use one of:${list(known)}`)
}

function selectFaults(
  possible: readonly PossibleFault[],
  kinds: CheckWorkflowsOptions['faults'],
  steps: CheckWorkflowsOptions['steps'],
): PossibleFault[] {
  const isAt = ({ id }: PossibleFault, step: string): boolean => step === id || step === baseNameOf(id)
  const unknown = steps?.find((step) => !possible.some((fault) => isAt(fault, step)))
  if (unknown !== undefined) {
    const names = [...new Set(possible.map(({ id }) => baseNameOf(id)))]
    throw new InvalidArgument(`steps: no run reaches ${quote(unknown)} without a fault. Use some of:${list(names)}`)
  }
  const selected = possible
    .filter(({ kind }) => kinds?.includes(kind) ?? true)
    .filter((fault) => steps?.some((step) => isAt(fault, step)) ?? true)
  if (selected.length === 0 && kinds?.length !== 0)
    throw new InvalidArgument(
      "there is no fault to try: let the scenario await a run that has a step or a wait, or widen 'faults' and 'steps'",
    )
  const all = new Set<string | undefined>(selected.map(({ words }) => words))
  return selected.filter(({ sameAs }) => !all.has(sameAs))
}

/** Returns the words of the faults. */
async function playEach(planned: readonly PossibleFault[], options: PlayOptions): Promise<string[]> {
  const withstood: string[] = []
  const unreached: string[] = []
  /** The ids that a play has not met again, as when a name contains a random id. */
  const generated = new Set<string>()
  for (const { id, words, bySource } of planned) {
    let tried = generated.has(id) ? undefined : await playFault(words, options)
    if (tried === undefined) generated.add(id)
    tried ??= await playFault(bySource, options)
    if (tried === undefined) unreached.push(words)
    else withstood.push(tried)
  }
  if (unreached.length > 0)
    throw new WorkflowCheckFailed(
      `some faults were not tried, because their plays have taken another path than the first. Make the scenario and its mocks do the same each time, or choose other 'steps':${list(unreached)}`,
    )
  return withstood
}

/** Returns the words with which `only` repeats the fault, or undefined if no run has met it. */
async function playFault(fault: string, options: PlayOptions): Promise<string | undefined> {
  const { finding, met } = await play({ ...options, fault })
  const words = met?.words === fault ? fault : met?.byNumber
  if (finding === undefined) return words
  await checkRepeatable(options)
  throw failureOf(finding, words)
}

/** Plays without a fault again, so that no fault is blamed for what an earlier play has left in a mock. */
async function checkRepeatable(options: PlayOptions): Promise<void> {
  const { finding } = await play(options)
  if (finding === undefined) return
  const problem = `${finding.problem}\nIt has passed the first time: let it begin with a reset of its mocks`
  throw failureOf({ ...finding, problem }, undefined)
}

function failureOf({ problem, cause, tree }: NonNullable<PlayResult['finding']>, fault: string | undefined): Error {
  const paragraphs =
    fault === undefined
      ? [`the scenario fails without a fault: ${problem}`, tree]
      : [
          `${visible(fault)} breaks the scenario: ${problem}`,
          tree,
          `To play only this fault, add the option only: ${quote(fault)}`,
        ]
  return new WorkflowCheckFailed(paragraphs.filter(Boolean).join('\n\n'), fault, cause)
}

function list(texts: readonly string[]): string {
  const lines = texts.slice(0, LISTED).map(quote)
  if (texts.length > LISTED) lines.push(`and ${texts.length - LISTED} more`)
  return lines.map((line) => `\n  ${line}`).join('')
}

/** Returns a string literal that can be pasted into an option. */
function quote(text: string): string {
  return inspect(text, { breakLength: Infinity })
}

// The sentences that all views print beside the rows. Their callers escape them.
import { showCount, showMs } from '../kit/output/units.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import type { DeploymentRow } from '../../deploy/status/deployment-rows.ts'
import type { RolloutStatus, RolloutSummary } from '../../deploy/status/rollout-status.ts'

/** One line about a whole deployment. */
export interface DeploymentNote {
  readonly text: string
  /** `bad` needs care. `warn` tells of the past. */
  readonly tone: 'dim' | 'warn' | 'bad'
  readonly advice?: string
}

/** The rollout in progress or the one that has failed, and the `--keep` rule. @param row any row of the deployment */
export function deploymentNotes(row: DeploymentRow): DeploymentNote[] {
  return [rolloutNote(row), keepNote(row)].filter((note) => note !== undefined)
}

/** What is wrong on one host, or was. Each text may have several lines. */
export function problemsOf(row: DeploymentRow): string[] {
  return [...instanceProblems(row), activityProblem(row)].filter((text) => text !== null)
}

/** Such as `failed on alpha: it exited with code 1`. */
export function describeFault({ outcome, fault }: RolloutSummary, sequel = ''): string {
  const what = outcome === 'failed' ? 'failed' : 'was interrupted'
  const where = fault?.host ? ` on ${fault.host}` : ''
  const why = fault === null ? '' : `: ${fault.why.split('\n')[0]}`
  return what + where + sequel + why
}

function rolloutNote({ name, rollout }: DeploymentRow): DeploymentNote | undefined {
  if (rollout === null) return undefined
  const { number, version, by, rollbackTo, progress, fault, reverted } = rollout
  const back = rollbackTo === null ? '' : `, a rollback to ${rollbackTo}`
  const release = `release ${number} (${shortVersion(version)}${back}) by ${by}`
  if (progress !== null) return { text: `${release} is rolling out: ${describeProgress(progress)}`, tone: 'dim' }
  if (fault === null) return undefined
  const advice = `'greenroom releases ${name}' shows what runs where`
  return { text: `${release} ${describeFault(rollout, reverted ? ' and was reverted' : '')}`, tone: 'warn', advice }
}

function describeProgress({ changed, total, trialLeftMs }: NonNullable<RolloutStatus['progress']>): string {
  const hosts = `${changed} of ${showCount(total, 'host')}`
  return trialLeftMs === 0 ? `on ${hosts}` : `on ${hosts}, ${showMs(trialLeftMs)} of trial left`
}

function keepNote({ keep }: DeploymentRow): DeploymentNote | undefined {
  if (keep === null) return undefined
  const rule = `--keep ${keep.count} --on ${keep.on.join(' ')}`
  if (keep.short === 0) return { text: `kept by ${rule}`, tone: 'dim' }
  const advice = "unless a spare takes over, start a matching host with 'greenroom up --allow-code'"
  return { text: `${showCount(keep.short, 'host')} short of ${rule}`, tone: 'bad', advice }
}

function instanceProblems({ health, problem }: DeploymentRow): (string | null)[] {
  const sick = health.flatMap((one, index) => (one.problem === null ? [] : `instance ${index}: ${one.problem}`))
  return health.length > 1 && sick.length > 0 ? sick : [problem]
}

function activityProblem({ state, activity, keep }: DeploymentRow): string | null {
  if (activity === null) {
    const needs = 'under grants, that needs the rights see, code and deploy both ways'
    return state === 'missing' && keep !== null ? `it has not yet copied the release from a peer: ${needs}` : null
  }
  const { type, version, problem } = activity
  const target = version === null ? '' : ` (version ${shortVersion(version)})`
  return problem === null ? null : `${type} fails${target}: ${problem}`
}

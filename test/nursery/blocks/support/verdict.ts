// Waits for the end of a play, and turns the laws' verdict into a test's failure.
import assert from 'node:assert/strict'
import { eventually } from '../../../support/eventually.ts'
import { type Violation, violations } from './laws.ts'
import { WitnessRecord } from './record.ts'

/** Milliseconds on an idle machine in which all trees end. */
export const PLAY_MS = 20_000
/** Milliseconds after that for forgotten work and late log lines. */
const SETTLE_MS = 5_000

export interface Verdict {
  readonly record: WitnessRecord
  readonly violations: readonly Violation[]
  /** What has never ended. */
  readonly unfinished: readonly string[]
}

/**
 * Waits until all work has ended and every error has arrived, or the time for that is over.
 *
 * @param killEndsCode false in a test mesh, where the code of a dead actor runs to its end
 */
export async function awaitVerdict(file: string, killEndsCode: boolean): Promise<Verdict> {
  const judge = (): Verdict => {
    const record = new WitnessRecord(file)
    return { record, violations: violations(record), unfinished: unfinished(record, killEndsCode) }
  }
  const ifClean = (): Verdict | undefined => {
    const verdict = judge()
    return verdict.unfinished.length === 0 && verdict.violations.length === 0 ? verdict : undefined
  }
  // The verdict explains a timeout.
  return (await eventually('the laws hold', ifClean, SETTLE_MS).catch(() => undefined)) ?? judge()
}

function unfinished(record: WitnessRecord, killEndsCode: boolean): string[] {
  const lives = ({ actor }: { actor: string }): boolean => !killEndsCode || !record.wasKilled(actor)
  const callers = record.all('began').filter((one) => lives(one) && record.find('left', one.id) === undefined)
  const callees = record.all('started').filter((one) => lives(one) && record.find('stopped', one.id) === undefined)
  const forks = record.all('forked').filter(lives).length - record.all('finished').filter(lives).length
  return [
    ...(record.all('played').length === 0 ? ['the play'] : []),
    ...callers.map(({ id }) => `the caller of ${id}`),
    ...callees.map(({ id }) => `the function of ${id}`),
    ...(forks > 0 ? [`${forks} forgotten pieces of code`] : []),
  ]
}

export function expectLawsHold(seed: number, verdict: Verdict): void {
  const { record } = verdict
  const reports = verdict.violations.map(({ law, what, ids }) =>
    [`${law}: ${what}`, ...record.about(ids).map((entry) => `  ${JSON.stringify(entry)}`)].join('\n'),
  )
  const problems = [...reports, ...verdict.unfinished.map((what) => `${what} has not ended`)]
  const log = verdict.unfinished.length === 0 ? [] : record.all('logged').map(({ line }) => line)
  assert.ok(problems.length === 0, [`TEST_SEED=${seed}`, ...problems, ...log].join('\n'))
  assert.ok(record.all('stopped').length > 0, `TEST_SEED=${seed}: no function has run`)
}

import { showCount, visible } from '../kit/output/text.ts'
import { type Finding, note, ok, problem } from '../kit/views/finding.ts'
import type { EntityStats } from '../../telemetry/entity-stats.ts'
import { showPauses } from './runs/show-pauses.ts'
import { showKey } from './show-stored.ts'

const CHECK = 'runs'

/** Judges the runs of each workflow, across the replicas that have answered. */
export function judgeRuns(all: readonly EntityStats[]): Finding[] {
  const workflows = Map.groupBy(
    all.filter(({ runs }) => runs !== undefined),
    ({ kind }) => visible(kind),
  )
  return Array.from(workflows, ([workflow, shares]) => {
    const stuck = shares.reduce((sum, { runs }) => sum + runs!.stuck, 0)
    if (stuck === 0) return ok(CHECK, `no replica reports a stuck run of '${workflow}'`)
    const [first] = shares.flatMap(({ runs }) => runs!.problems)
    const example = first === undefined ? '' : ` (${showKey(first.key)}: ${visible(first.error)})`
    const remedy = `'greenroom runs ${workflow} --status stuck' lists them; they go on when code that fits them is deployed, or end with 'greenroom runs kill ${workflow} KEY'`
    return problem(CHECK, `'${workflow}' has ${showCount(stuck, 'stuck run')}${example}`, remedy)
  })
}

/** Mentions each workflow that has a pause. It is only a note, because somebody has wanted it. */
export function judgePauses(all: readonly EntityStats[]): Finding[] {
  const findings = new Map<string, Finding>()
  for (const { kind, runs } of all) {
    const paused = runs?.queue?.pauses === undefined ? '' : showPauses(runs.queue.pauses)
    if (paused === '') continue
    const workflow = visible(kind)
    findings.set(
      kind,
      note(CHECK, `'${workflow}' is paused for ${paused}`, `'greenroom runs resume ${workflow}' ends its pauses`),
    )
  }
  return [...findings.values()]
}

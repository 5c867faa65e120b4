import { EXIT } from '../../kit/command-error.ts'
import { chooseSpelling } from '../../kit/input/choices.ts'
import { filterWhere } from '../../kit/mesh/choose-actors.ts'
import { withMesh } from '../../kit/mesh/with-mesh.ts'
import type { Output } from '../../kit/output/output.ts'
import type { Column } from '../../kit/output/table.ts'
import { showMs, showRef, visible } from '../../kit/output/text.ts'
import * as option from '../../../node/input/option-types.ts'
import { ChaosMesh } from '../../../features/chaos/chaos-mesh.ts'
import { ChaosRun, RECOVER_MS } from '../../../features/chaos/chaos-run.ts'
import {
  type ChaosReport,
  type Fault,
  FAULT_KINDS,
  type FaultResult,
  MAX_FAULT_MS,
  MAX_FAULTS,
  showFault,
} from '../../../features/chaos/fault.ts'
import { planFaults, randomSeed } from '../../../features/chaos/plan-faults.ts'
import type { ChaosOptions } from './declare.ts'

const PLAN: readonly Column<Fault & { readonly number: number }>[] = [
  { title: '#', cell: ({ number }) => String(number), right: true },
  { title: 'AT', cell: ({ atMs }) => `${(atMs / 1_000).toFixed(1)} s`, right: true },
  { title: 'FAULT', cell: (fault) => visible(showFault(fault)) },
]
const RESULTS: readonly Column<FaultResult>[] = [
  ...PLAN,
  { title: 'RECOVERY', cell: ({ outcome, recoveryMs }) => (recoveryMs === undefined ? outcome : showMs(recoveryMs)) },
  { title: 'ENDED', cell: ({ ended }) => ended.map(showRef).join(', ') },
]

/** Runs a seeded schedule of faults and reports the recoveries. Returns the exit code. */
export async function chaos(options: ChaosOptions['chaos']): Promise<number> {
  const { seed = randomSeed(), for: forMs = 60_000, where = [], killRoots = false } = options
  const { pause: pauseMs = Math.min(5_000, forMs / 20), recoverWithin: recoverMs = RECOVER_MS } = options
  const { maxFault = Math.min(15_000, Math.ceil(forMs / 5)) } = options
  const maxFaultMs = option.milliseconds(1, MAX_FAULT_MS)(maxFault, '--max-fault')
  const kinds = options.kinds?.map((kind) => option.oneOf(FAULT_KINDS)(chooseSpelling(kind, FAULT_KINDS), '--kinds'))
  return await withMesh(options, async ({ observer }, output) => {
    const mesh = new ChaosMesh(observer, {
      killRoots,
      select: (members) => filterWhere(members, where),
    })
    const first = await mesh.open()
    const schedule = planFaults(first, { seed, kinds, pauseMs, maxFaultMs, forMs, count: MAX_FAULTS })
    const note = (text: string): void => (output.json ? undefined : output.note(visible(text)))
    const spared = first.members.filter((member) => member.parent === null && !first.roots.includes(member))
    if (spared.length > 0) note(`left alone, because they have not allowed chaos: ${spared.map(showRef).join(', ')}`)
    const onFault = (fault: Fault, number: number): void =>
      note(`seed ${seed}, fault ${number} of ${schedule.length}: ${showFault(fault)}`)
    const run = new ChaosRun(mesh, { seed, schedule, recoverMs, forMs, onFault })
    if (options.dryRun === true) return await printPlan(output, run.report)
    try {
      for await (const { number, outcome, why } of run.results())
        if (why !== undefined) note(`fault ${number} is ${outcome}: ${why}`)
    } finally {
      await printResults(output, run.report)
    }
    const outcomes = new Set(run.report.results.map(({ outcome }) => outcome))
    return outcomes.has('recovered') && !outcomes.has('unrecovered') ? EXIT.done : EXIT.failed
  })
}

async function printPlan(output: Output, report: ChaosReport): Promise<void> {
  if (output.json) return await output.document(report)
  await output.table(
    PLAN,
    report.schedule.map((fault, place) => ({ ...fault, number: place + 1 })),
  )
  await output.line(`seed ${report.seed}: a dry run, nothing was injected`)
}

async function printResults(output: Output, report: ChaosReport): Promise<void> {
  if (output.json) return await output.document(report)
  const { seed, results } = report
  await output.table(RESULTS, results)
  const counts = Array.from(
    Map.groupBy(results, ({ outcome }) => outcome),
    ([word, { length }]) => `${length} ${word}`,
  )
  const times = results.flatMap(({ recoveryMs }) => recoveryMs ?? []).sort((a, b) => a - b)
  const recovery =
    times.length === 0 ? '' : `; median recovery ${showMs(times[times.length >> 1]!)}, longest ${showMs(times.at(-1)!)}`
  await output.line(`seed ${seed}: ${counts.join(', ') || 'nothing was injected'}${recovery}`)
}

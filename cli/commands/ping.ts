import { type ActorRef, sleep } from '../../index.ts'
import type { MemberSnapshot } from '../../observe.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import { EXIT } from '../kit/command-error.ts'
import { findEach } from '../kit/mesh/find-one.ts'
import { withMesh } from '../kit/mesh/with-mesh.ts'
import { roundTrip } from '../kit/mesh/measure.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import type { Output } from '../kit/output/output.ts'
import type { Column } from '../kit/output/table.ts'
import { shortId, showMs, visible, showRef } from '../kit/output/text.ts'
import type { InspectOptions } from '../declare/inspect.ts'

/** Default number of pings, and milliseconds between them. */
const PINGS = 5
const PING_INTERVAL_MS = 200

/** One actor in the output of `ping --json`. */
export interface RoundTrips {
  readonly name: string
  readonly id: string
  readonly sent: number
  readonly answered: number
  /** Null when there was no answer. */
  readonly minMs: number | null
  readonly medianMs: number | null
  readonly maxMs: number | null
  /** The reason for the last failed ping. */
  readonly silent: string | null
}

/** Prints each reply of one actor, or a table for several, by default the roots. Returns the exit code. */
export async function ping(given: readonly string[], options: InspectOptions['ping']): Promise<number> {
  return await withMesh(options, async (meshView, output) => {
    const chosen = chooseActors(meshView, given)
    if (given.length !== 1 || chosen.length > 1)
      return await printTable(await measure(meshView, chosen, options), output)
    const [summary] = await measure(meshView, chosen, options, async (line) => {
      if (!output.json) await output.line(line)
    })
    if (output.json) await output.document(summary)
    else await output.line(showSummary(summary!))
    return summary!.answered === 0 ? EXIT.failed : EXIT.done
  })
}

function chooseActors(meshView: MeshView, given: readonly string[]): MemberSnapshot[] {
  const members = meshView.members()
  return given.length === 0 ? members.filter(({ parent }) => parent === null) : findEach(members, given, true)
}

/** Pings all actors in each round. */
async function measure(
  meshView: MeshView,
  actors: readonly MemberSnapshot[],
  { count = PINGS, interval = PING_INTERVAL_MS, timeout = meshView.replyMs }: InspectOptions['ping'],
  onPing?: (line: string) => Promise<void>,
): Promise<RoundTrips[]> {
  const tallies = actors.map((actor): Tally => ({ actor, times: [] }))
  for (let round = 0; round < count; round++) {
    if (round > 0) await sleep(interval)
    const answers = await askAll(actors, async (actor) => await roundTrip(meshView.portal(actor)), timeout)
    for (const [i, { value, silent }] of answers.entries()) {
      const tally = tallies[i]!
      if (silent === undefined) tally.times.push(value)
      else tally.silent = silent
      const outcome = silent === undefined ? `answered in ${showMs(value)}` : `did not answer: ${silent}`
      await onPing?.(`${showRef(tally.actor)} ${outcome}`)
    }
  }
  return tallies.map(({ actor, times, silent }) => summarize(actor, count, times, silent))
}

interface Tally {
  readonly actor: ActorRef
  readonly times: number[]
  silent?: string
}

async function printTable(reports: readonly RoundTrips[], output: Output): Promise<number> {
  if (output.json) await output.document(reports)
  else await output.table(COLUMNS, reports)
  return reports.every(({ answered }) => answered > 0) ? EXIT.done : EXIT.failed
}

export function summarize(
  { name, id }: ActorRef,
  sent: number,
  times: readonly number[],
  silent: string | undefined,
): RoundTrips {
  const sorted = [...times].sort((a, b) => a - b)
  const at = (share: number): number | null => sorted[Math.floor((sorted.length - 1) * share)] ?? null
  return {
    name,
    id,
    sent,
    answered: times.length,
    minMs: at(0),
    medianMs: at(0.5),
    maxMs: at(1),
    silent: silent ?? null,
  }
}

const COLUMNS: readonly Column<RoundTrips>[] = [
  { title: 'NAME', cell: ({ name }) => visible(name) },
  { title: 'ID', cell: ({ id }) => shortId(id) },
  { title: 'ANSWERED', cell: ({ answered, sent }) => `${answered}/${sent}`, right: true },
  { title: 'MIN', cell: ({ minMs }) => showMs(minMs), right: true },
  { title: 'MEDIAN', cell: ({ medianMs }) => showMs(medianMs), right: true },
  { title: 'MAX', cell: ({ maxMs }) => showMs(maxMs), right: true },
  { title: 'WHY', cell: ({ silent }) => silent ?? '' },
]

function showSummary({ answered, sent, minMs, medianMs, maxMs }: RoundTrips): string {
  const times = answered === 0 ? '' : `: min ${showMs(minMs)}, median ${showMs(medianMs)}, max ${showMs(maxMs)}`
  return `${answered} of ${sent} answered${times}`
}

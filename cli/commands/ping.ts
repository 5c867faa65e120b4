import { type ActorRef, sleep } from '../../index.ts'
import { ANSWER_MS, askAll } from '../../features/observer/ask-all.ts'
import { EXIT } from '../command-error.ts'
import { findEach } from '../mesh/find-one.ts'
import { withMesh } from '../mesh/with-mesh.ts'
import { roundTrip } from '../mesh/measure.ts'
import type { Column } from '../output/table.ts'
import { shortId, showMs, visible, showRef } from '../output/text.ts'
import type { InspectOptions } from '../declare/inspect.ts'

/** Default number of pings, and milliseconds between them. */
export const PINGS = 5
export const PING_INTERVAL_MS = 200
/** Default number of pings per actor for `rtt`. */
export const RTT_SAMPLES = 5

/** The output of `ping --json`, and one entry of `rtt --json`. */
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

/** Pings one actor repeatedly. Returns the exit code. */
export async function ping(given: string, options: InspectOptions['ping']): Promise<number> {
  const { count = PINGS, interval = PING_INTERVAL_MS, timeout = ANSWER_MS } = options
  return await withMesh(options, async (meshView, output) => {
    const member = meshView.member(given)
    const { name, id } = member
    const portal = meshView.portal(member)
    const times: number[] = []
    let silent: string | undefined
    for (let i = 0; i < count; i++) {
      if (i > 0) await sleep(interval)
      const answer = (await askAll([portal], roundTrip, timeout))[0]!
      if (answer.silent === undefined) times.push(answer.value)
      else silent = answer.silent
      const outcome = answer.silent === undefined ? `answered in ${showMs(answer.value)}` : `did not answer: ${silent}`
      if (!output.json) await output.line(`${showRef({ name, id })} ${outcome}`)
    }
    const summary = summarize({ name, id }, count, times, silent)
    if (output.json) await output.document(summary)
    else await output.line(showSummary(summary))
    return times.length === 0 ? EXIT.failed : EXIT.done
  })
}

/** Prints round-trip times to several actors, by default the roots. Returns the exit code. */
export async function rtt(given: readonly string[], options: InspectOptions['rtt']): Promise<number> {
  const { count = RTT_SAMPLES, timeout = ANSWER_MS } = options
  return await withMesh(options, async (meshView, output) => {
    const members = meshView.members()
    const chosen = given.length === 0 ? members.filter(({ parent }) => parent === null) : findEach(members, given)
    const answers = await askAll(
      chosen,
      async (member) => {
        const times: number[] = []
        for (let i = 0; i < count; i++) times.push(await roundTrip(meshView.portal(member)))
        return times
      },
      timeout * count,
    )
    const reports = chosen.map(({ name, id }, i) =>
      summarize({ name, id }, count, answers[i]!.value ?? [], answers[i]!.silent),
    )
    if (output.json) await output.document(reports)
    else await output.table(COLUMNS, reports)
    return reports.every(({ answered }) => answered > 0) ? EXIT.done : EXIT.failed
  })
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
  const times =
    answered === 0 ? '' : `: ${showMs(minMs)} at least, ${showMs(medianMs)} in the middle, ${showMs(maxMs)} at most`
  return `${answered} of ${sent} answered${times}`
}

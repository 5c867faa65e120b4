import type { MeshOptions } from '../../../index.ts'
import { brokenTenures, type Held, tenuresOf } from './tenures.ts'

/** The names that every actor of `workload-program.ts` claims again and again. */
export const CLAIMS = ['red', 'green', 'blue'] as const

export interface WorkloadPlan {
  /** The actors to call. */
  readonly names: readonly string[]
  readonly options: MeshOptions
  /** Whether it only follows the mesh, without being a member. */
  readonly isOutside: boolean
}

type Stream = 'events' | 'logs'

export type Fact =
  | { readonly type: 'ready'; readonly name: string; readonly id: string }
  | { readonly type: 'sees'; readonly names: readonly string[]; readonly arbiter: string | undefined }
  | { readonly type: 'calling'; readonly id: number; readonly to: string }
  | { readonly type: 'called'; readonly id: number; readonly to: string; readonly isAnswered: boolean }
  | { readonly type: 'failed'; readonly of: keyof typeof EXPECTED; readonly code?: string; readonly text: string }
  /** A follower has received an actor's marker. Each actor numbers its markers from 0. */
  | { readonly type: 'marker'; readonly stream: Stream; readonly source: string; readonly number: number }
  /** A follower has received a gap, for one root's tree or for all. */
  | { readonly type: 'gap'; readonly stream: Stream; readonly root: string | undefined }

/** A line that the workload prints. `at` is on the machine's monotonic clock. */
export type Report = (Fact & { readonly pid: number; readonly at: number }) | Held

/** The documented errors that a fault may cause. */
const EXPECTED = { call: ['ACTOR_DIED'], start: ['BOOT_FAILED'], follow: ['MESH_UNREACHABLE'] }

export function only<Type extends Report['type']>(
  reports: readonly Report[],
  type: Type,
): Extract<Report, { type: Type }>[] {
  return reports.filter((report): report is Extract<Report, { type: Type }> => report.type === type)
}

/** Describes each violation of the laws of claims, errors and followers. Each process's reports must be in order. */
export function brokenLaws(reports: readonly Report[]): string[] {
  const actors = only(reports, 'ready')
  const nameOf = (pid: number): string => `${actors.find((actor) => actor.pid === pid)?.name} (${pid})`
  const errors = only(reports, 'failed')
    .filter(({ of, code = '' }) => !EXPECTED[of].includes(code))
    .map(({ of, pid, text }) => `a ${of} of ${nameOf(pid)} failed with ${text}`)
  return [...brokenTenures(tenuresOf(only(reports, 'held'))), ...new Set(errors), ...brokenMarkers(reports, nameOf)]
}

/** A marker may arrive late, after the follower has fetched it. One that never does needs a gap in its place. */
function brokenMarkers(reports: readonly Report[], nameOf: (pid: number) => string): string[] {
  const broken: string[] = []
  const actors = only(reports, 'ready')
  const gaps = only(reports, 'gap')
  const series = Map.groupBy(only(reports, 'marker'), ({ pid, stream, source }) => `${pid} ${stream} ${source}`)
  for (const markers of series.values()) {
    const { pid, stream, source } = markers[0]!
    const from = actors.find(({ id }) => id === source)
    const root = actors.findLast(({ name, at }) => name === from?.name.split('.')[0] && at <= from.at)
    const own = gaps.filter((gap) => gap.pid === pid && gap.stream === stream && (gap.root ?? root?.id) === root?.id)
    const inOrder = markers.toSorted((a, b) => a.number - b.number)
    for (const [i, next] of inOrder.slice(1).entries()) {
      const before = inOrder[i]!
      const what = `the ${stream} of ${from && nameOf(from.pid)} at ${nameOf(pid)}`
      if (next.number === before.number) broken.push(`${what} have marker ${next.number} twice`)
      else if (next.number > before.number + 1 && !own.some(({ at }) => at > before.at && at < next.at))
        broken.push(`${what} go from marker ${before.number} to ${next.number} without a gap`)
    }
  }
  return broken
}

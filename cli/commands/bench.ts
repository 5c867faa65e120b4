import type { ActorRef } from '../../index.ts'
import type { MemberSnapshot } from '../../observe.ts'
import { refOf } from '../../nursery/events/observed.ts'
import { MAX_BENCH_MS } from '../kit/mesh/bench-service.ts'
import { CommandError, EXIT } from '../kit/command-error.ts'
import { splitNames } from '../kit/mesh/find-one.ts'
import { withMesh } from '../kit/mesh/with-mesh.ts'
import { type BenchNumbers, measure } from '../kit/mesh/measure.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { showBytes, showRef, showUs } from '../kit/output/text.ts'
import type { ControlOptions } from '../declare/control.ts'

/** Default milliseconds for each of the four measurements. */
const BENCH_MS = 1_000
const NAMESPACE = 'greenroom-bench'

/** The output of `bench --json`. */
interface BenchReport extends BenchNumbers {
  /** Null for this command itself. */
  readonly from: ActorRef | null
  readonly to: ActorRef
  /** The duration of each measurement. */
  readonly forMs: number
}

/** Benchmarks calls and streams between two resident roots, or from here to one. Returns the exit code. */
export async function bench(given: readonly string[], options: ControlOptions['bench']): Promise<number> {
  const forMs = options.for ?? BENCH_MS
  if (forMs > MAX_BENCH_MS)
    throw new CommandError('TOO_LONG', EXIT.usage, `--for must be at most ${MAX_BENCH_MS} ms, got ${forMs} ms`)
  return await withMesh(options, async (meshView, output) => {
    const [from, to] = choose(meshView, given)
    const numbers =
      from === undefined
        ? await measure(meshView.portal(to), forMs)
        : ((await meshView.portal(from).call(`${NAMESPACE}#measureTo`, to.id, forMs)) as BenchNumbers)
    const report: BenchReport = { from: from === undefined ? null : refOf(from), to: refOf(to), forMs, ...numbers }
    if (output.json) await output.document(report)
    else for (const line of drawBench(report)) await output.line(line)
  })
}

function choose(meshView: MeshView, given: readonly string[]): [from: MemberSnapshot | undefined, to: MemberSnapshot] {
  const chosen = splitNames(
    given,
    meshView.members().map(({ name }) => name),
  ).map((one) => checked(meshView.member(one)))
  const [first, second] = chosen.length > 0 ? chosen : meshView.members().filter(serves)
  if (first === undefined)
    throw new CommandError(
      'NO_BENCH',
      EXIT.failed,
      meshView.isPartial
        ? `this guest sees no resident root to benchmark: ask for an invitation with --can 'call ${NAMESPACE}#*'`
        : "the mesh has no resident root to benchmark: start one with 'greenroom up'",
    )
  return second === undefined ? [undefined, first] : [first, second]
}

/** @throws CommandError `NO_BENCH` */
function checked(member: MemberSnapshot): MemberSnapshot {
  if (serves(member)) return member
  throw new CommandError(
    'NO_BENCH',
    EXIT.failed,
    `${showRef(member)} cannot be benchmarked: choose a resident root started with 'greenroom up'`,
  )
}

function serves({ modules }: MemberSnapshot): boolean {
  return modules.includes(NAMESPACE)
}

function drawBench({ from, to, calls, callsPerS, itemsPerS, streamBytesPerS }: BenchReport): string[] {
  const who = from === null ? 'this command' : showRef(from)
  return [
    `from ${who} to ${showRef(to)}`,
    `  one call after the other   ${showUs(calls.p50Us)} median, ${showUs(calls.p99Us)} p99, ${showUs(calls.maxUs)} at most`,
    `  calls, 64 at a time        ${callsPerS} a second`,
    `  stream, small items        ${itemsPerS} a second`,
    `  stream, items of 64 KiB    ${showBytes(streamBytesPerS)} a second`,
  ]
}

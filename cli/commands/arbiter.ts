import type { ArbiterSnapshot, ElectionSnapshot, LeadershipSnapshot } from '../../observe.ts'
import { type MeshCommandOptions, withMesh } from '../kit/mesh/with-mesh.ts'
import { EXIT } from '../kit/command-error.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { showMs, showTime, visible, showRef } from '../kit/output/text.ts'

/** The output of `arbiter --json`. */
interface ArbiterReport {
  /** When the queried root learnt of this arbiter, in milliseconds since the epoch; null without an arbiter. */
  readonly since: number | null
  /** Up to 32 earlier arbiters known to the queried root, newest first. */
  readonly history: readonly LeadershipSnapshot[]
  readonly arbiter: Pick<ArbiterSnapshot, 'name' | 'id' | 'term' | 'provisional'> | null
  readonly election: {
    readonly mode: ElectionSnapshot['mode']
    /** The highest term seen. */
    readonly term: number
    /** The voters: roots, or declared electors, which have only names. */
    readonly committee: readonly { readonly name: string; readonly id: string | null }[]
  }
}

/** Prints the arbiter and its electors. Returns the exit code. */
export async function arbiter(options: MeshCommandOptions): Promise<number> {
  return await withMesh(options, async (meshView, output) => {
    // A guest without the right 'see' is shown no arbiter. This request fails and names that right.
    if (meshView.isPartial) await meshView.observer.bans()
    const report = readArbiter(meshView)
    if (output.json) await output.document(report)
    else for (const line of drawArbiter(report)) await output.line(line)
    return report.arbiter === null ? EXIT.failed : EXIT.done
  })
}

function readArbiter(meshView: MeshView): ArbiterReport {
  const { arbiter: leader, election, reigns } = meshView.snapshot()
  const names = new Map(meshView.members().map(({ id, name }) => [id, name]))
  const committee = election.committee.map((one) =>
    election.mode === 'quorum' ? { name: one, id: null } : { name: names.get(one) ?? '', id: one },
  )
  const own = reigns.findLastIndex(({ arbiter: one, term }) => one?.id !== leader?.id || term !== leader?.term) + 1
  return {
    since: leader === null ? null : (reigns[own]?.since ?? null),
    history: reigns.slice(0, own).toReversed(),
    arbiter: leader && { name: leader.name, id: leader.id, term: leader.term, provisional: leader.provisional },
    election: { mode: election.mode, term: election.term, committee },
  }
}

function drawArbiter({ arbiter: leader, since, history, election }: ArbiterReport): string[] {
  const { mode, term, committee } = election
  const electors = committee.map(({ name, id }) => (id === null ? visible(name) : showRef({ name, id })))
  const who =
    leader === null
      ? `there is no arbiter: the highest term is ${term}`
      : `${showRef(leader)} is the arbiter in term ${leader.term}${since === null ? '' : `, for ${showMs(Date.now() - since)}`}` +
        (leader.provisional ? ', provisionally: it sees less than half of the roots that it saw before' : '')
  return [
    who,
    ...history.map(showLeadership),
    `elected by ${mode === 'quorum' ? 'declared electors' : 'the oldest roots'}: ${electors.join(', ') || '-'}`,
  ]
}

function showLeadership({ since, term, arbiter: leader, provisional }: LeadershipSnapshot): string {
  const who = leader === null ? 'there was no arbiter' : `${showRef(leader)} was the arbiter`
  return `  from ${showTime(since)} on ${who}, term ${term}${provisional ? ', provisionally' : ''}`
}

import type { ArbiterSnapshot, ElectionSnapshot, LeadershipSnapshot, MemberSnapshot } from '../../observe.ts'
import { readMesh } from '../../discovery/admission/mesh-files.ts'
import { LOOK, RESET_ARBITER } from '../../discovery/shell/builtins.ts'
import { failAfter, sleep } from '../../index.ts'
import { endpointsOf } from '../../node/network/connections/multiaddrs.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import type { InspectOptions } from '../declare/inspect.ts'
import { withMesh } from '../kit/mesh/with-mesh.ts'
import { badOption, CommandError, EXIT } from '../kit/command-error.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { showMs, showTime, visible, showRef } from '../kit/output/text.ts'

const RESET_MS = 60_000
const POLL_MS = 100

/** The output of `arbiter --json`. */
interface ArbiterReport {
  /** When the queried root learnt of this arbiter, in milliseconds since the epoch; null without an arbiter. */
  readonly since: number | null
  /** Up to 32 earlier arbiters known to the queried root, newest first. */
  readonly history: readonly LeadershipSnapshot[]
  readonly arbiter: Pick<ArbiterSnapshot, 'name' | 'id' | 'term' | 'provisional'> | null
  readonly election: Pick<ElectionSnapshot, 'mode' | 'term' | 'electors' | 'waits'> & {
    /** The voters: roots, or declared electors, which have only names. */
    readonly committee: readonly { readonly name: string; readonly id: string | null }[]
  }
}

/** Prints the arbiter and its electors, with `--reset` after a reset. Returns the exit code. */
export async function arbiter(options: InspectOptions['arbiter']): Promise<number> {
  return await withMesh(options, async (meshView, output) => {
    // A guest without the right 'see' is shown no arbiter. This request fails and names that right.
    if (meshView.isPartial) await meshView.observer.bans()
    if (options.reset) await failAfter(options.timeout ?? RESET_MS, () => reset(meshView, options.yes === true))
    const report = readArbiter(meshView)
    if (output.json) await output.document(report)
    else for (const line of drawArbiter(report)) await output.line(line)
    return report.arbiter === null ? EXIT.failed : EXIT.done
  })
}

/** Makes one machine the only elector, and waits for its arbiter. */
async function reset(meshView: MeshView, isConfirmed: boolean): Promise<void> {
  const root = await chooseRoot(meshView)
  const portal = meshView.portal(root)
  const { arbiter: leader, election } = await ask(portal, LOOK, { limit: 0 })
  if (leader !== null)
    throw new CommandError('ARBITER_EXISTS', EXIT.failed, `${showRef(leader)} is the arbiter, so no reset is needed`)
  if (election.electors === undefined)
    throw new CommandError('RELEASE_TOO_OLD', EXIT.failed, `${showRef(root)} is too old for a reset: upgrade it`)
  // A root with declared electors refuses by itself.
  if (!isConfirmed && election.mode !== 'quorum')
    throw badOption(
      `${visible(election.waits ?? 'there is no arbiter')}\nThis would make the machine of ${showRef(root)} the only elector. ` +
        'Are the missing machines really off? If they are only cut off, or later start while cut off, a name can get two holders. To go on, add --yes',
    )
  await ask(portal, RESET_ARBITER)
  for (; meshView.arbiter() === null; await sleep(POLL_MS)) await meshView.refresh()
}

/** Of the roots that are up, prefers one with a port, because others can reach it, and then one of this machine. */
async function chooseRoot(meshView: MeshView): Promise<MemberSnapshot> {
  const local = new Set((await readMesh(meshView.mesh)).roots.map(({ peerId }) => peerId))
  const rank = ({ status, addresses, id }: MemberSnapshot): number =>
    (status === 'up' ? 4 : 0) + (endpointsOf(addresses).length > 0 ? 2 : 0) + (local.has(id) ? 1 : 0)
  const roots = meshView.members().filter(({ parent }) => parent === null)
  return roots.toSorted((a, b) => rank(b) - rank(a))[0]!
}

function readArbiter(meshView: MeshView): ArbiterReport {
  const { arbiter: leader, election, reigns } = meshView.snapshot()
  const names = new Map(meshView.members().map(({ id, name }) => [id, name]))
  const committee = election.committee.map((one) =>
    election.mode === 'quorum' ? { name: one, id: null } : { name: names.get(one) ?? '', id: one },
  )
  const { mode, electors = [], waits = null } = election
  const own = reigns.findLastIndex(({ arbiter: one, term }) => one?.id !== leader?.id || term !== leader?.term) + 1
  return {
    since: leader === null ? null : (reigns[own]?.since ?? null),
    history: reigns.slice(0, own).toReversed(),
    arbiter: leader && { name: leader.name, id: leader.id, term: leader.term, provisional: leader.provisional },
    election: { mode, term: election.term, committee, electors, waits },
  }
}

function drawArbiter({ arbiter: leader, since, history, election }: ArbiterReport): string[] {
  const { term, committee, electors = [], waits } = election
  const seats = electors.map(({ name, id }) => (id === null ? `${visible(name)} (missing)` : showRef({ name, id })))
  const voters = committee.map(({ name, id }) => showRef({ name, id: id ?? '' }))
  const who =
    leader === null
      ? `there is no arbiter: ${visible(waits ?? `the highest term is ${term}`)}`
      : `${showRef(leader)} is the arbiter in term ${leader.term}${since === null ? '' : `, for ${showMs(Date.now() - since)}`}`
  return [who, ...history.map(showLeadership), `electors: ${seats.join(', ') || voters.join(', ') || '-'}`]
}

function showLeadership({ since, term, arbiter: leader }: LeadershipSnapshot): string {
  const who = leader === null ? 'there was no arbiter' : `${showRef(leader)} was the arbiter`
  return `  from ${showTime(since)} on ${who}, term ${term}`
}

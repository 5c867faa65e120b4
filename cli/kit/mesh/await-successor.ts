import { withoutPlansGroup } from '../../../discovery/records/plans-group.ts'
import { currentSignal, failAfter, sleep } from '../../../index.ts'
import type { MemberSnapshot } from '../../../observe.ts'
import { CommandError, describeFailure, EXIT } from '../command-error.ts'
import { showMs, showRef } from '../output/text.ts'
import type { MeshView } from './mesh-view.ts'

const POLL_MS = 100

/** Tells apart the runs of an actor that keeps its identity. */
export function runOf({ id, incarnation }: MemberSnapshot): string {
  return `${id} ${incarnation}`
}

/**
 * Waits until a new actor with the name and the groups of `drained` answers. A supervisor, a pool, a deployment's host
 * or a service manager starts it.
 *
 * @param before the actors that ran before the drain
 * @throws CommandError `NO_SUCCESSOR` after `waitMs`
 */
export async function awaitSuccessor(
  meshView: MeshView,
  drained: MemberSnapshot,
  before: readonly MemberSnapshot[],
  waitMs: number,
): Promise<MemberSnapshot> {
  const old = new Set(before.map(runOf))
  const isSuccessor = (member: MemberSnapshot): boolean =>
    !old.has(runOf(member)) &&
    member.name === drained.name &&
    member.status === 'up' &&
    withoutPlansGroup(drained.groups).every((group) => member.groups.includes(group))
  let failure: unknown
  const poll = async (): Promise<MemberSnapshot> => {
    for (; ; await sleep(POLL_MS))
      try {
        await meshView.refresh()
        const successor = meshView.members().findLast(isSuccessor)
        failure = undefined
        if (successor === undefined) continue
        await meshView.portal(successor).ping()
        return successor
      } catch (error) {
        // The drained actor may be the root that this command was connected to, and a successor may die at once.
        if (!currentSignal().aborted) failure = error
      }
  }
  try {
    return await failAfter(waitMs, poll)
  } catch {
    currentSignal().throwIfAborted()
    const why = failure === undefined ? '' : ` (${describeFailure(failure)})`
    const message = `${showRef(drained)} was drained, but no successor has answered in ${showMs(waitMs)}${why}: 'greenroom events' or 'greenroom deployments' shows why; if it is only slow, give a longer --wait`
    throw new CommandError('NO_SUCCESSOR', EXIT.timeOver, message, { actor: { name: drained.name, id: drained.id } })
  }
}

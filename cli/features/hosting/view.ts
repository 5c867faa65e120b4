import { showRef, visible } from '../../kit/output/text.ts'
import type { FeatureView } from '../../kit/views/feature-view.ts'
import { type Finding, warning } from '../../kit/views/finding.ts'
import type { ActorVitals, MemberSnapshot, StaleCodeVitals } from '../../../observe.ts'
import type { HostingRow } from './messages.ts'

/** Shows where a hosting root has stale code. */
export const hostingView: FeatureView = {
  health: {
    label: 'stale',
    meaning: "its code differs from an owner's",
    applies: ({ staleCode }) => staleCode !== undefined,
  },
  watch: { facts: ({ staleCode }) => (staleCode ?? []).map((stale) => ['stale code', showStaleCode(stale)]) },
  dashboard: { actorRow: ({ vitals }): HostingRow => ({ staleCode: vitals?.staleCode?.map(showStaleCode) }) },
  doctor: { root: judgeStaleCode },
}

function judgeStaleCode(root: MemberSnapshot, { staleCode }: ActorVitals): Finding[] {
  return (staleCode ?? []).map((stale) =>
    warning(
      'stale code',
      `on ${showRef(root)}, ${showStaleCode(stale)}`,
      stale.needsRestart
        ? "restart those actors: 'greenroom drain' replaces a worker of a pool or a supervisor"
        : "copy the newer files to the other side and restart what runs there, or ship the code: 'greenroom run --ship'",
    ),
  )
}

/** Says how a hosting root's code differs from an owner's. */
function showStaleCode({ owner, module, files, leftOut, needsRestart }: StaleCodeVitals): string {
  const names = visible(files.join(', ')) + (leftOut > 0 ? ` and ${leftOut} more` : '')
  return needsRestart
    ? `actors of ${showRef(owner)} still run ${visible(module)} from before the update of ${names}`
    : `the code differs from that of ${showRef(owner)} in ${names}`
}

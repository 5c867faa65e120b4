import { hostIdIn } from '../../discovery/records/instance-group.ts'
import { setNewest } from '../../node/async/bounded.ts'
import { HOSTS_GROUP } from '../../nursery/placement/host-choice.ts'
import type { ActorView } from '../kit/model/mesh-model.ts'
import { visible } from '../kit/output/text.ts'
import type { Ref, TimelineRow } from '../kit/routes/messages.ts'

/** The name of a program that has given none. */
export const DEFAULT_ROOT_NAME = 'root'
/** Roots whose shown names are remembered, because events name roots that have ended. @limit Internal */
const MAX_MACHINE_NAMES = 4_096

/**
 * Shows a root with its machine's name where its own would not tell the machines apart. A host without a name is shown
 * as `alpha`, and roots of one name on several machines as `worker@alpha`.
 */
export class MachineNames {
  readonly #shown = new Map<string, string>()

  take(actors: readonly ActorView[]): void {
    // An instance of a deployment is already shown with its host.
    const roots = actors.filter(({ member, vitals }) => vitals && member.parent === null && !hostIdIn(member.groups))
    for (const [name, namesakes] of Map.groupBy(roots, ({ member }) => member.name)) {
      const isShared = new Set(namesakes.map(({ vitals }) => vitals!.host)).size > 1
      for (const { member, vitals } of namesakes) {
        const isUnnamedHost = name === DEFAULT_ROOT_NAME && member.groups.includes(HOSTS_GROUP)
        const shown = isUnnamedHost ? vitals!.host : `${name}@${vitals!.host}`
        if (isUnnamedHost || isShared) setNewest(this.#shown, member.id, visible(shown), MAX_MACHINE_NAMES)
      }
    }
  }

  named<Named extends Ref>(actor: Named): Named {
    const name = this.#shown.get(actor.id)
    return name === undefined ? actor : { ...actor, name }
  }

  inEvent(row: TimelineRow): TimelineRow {
    return { ...row, parts: row.parts.map((part) => (typeof part === 'string' ? part : this.named(part))) }
  }
}

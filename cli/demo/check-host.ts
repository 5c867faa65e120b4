import { CODE_OFFER } from '../../features/code/builtins.ts'
import { CODE_GROUP } from '../../features/code/code-host.ts'
import type { ActorInfo, Portal } from '../../index.ts'
import { readVitals } from '../../observe.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import { HOSTS_GROUP } from '../../nursery/placement/host-choice.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { DEFAULT_ROOT_NAME } from '../dashboard/machine-names.ts'
import { benchService } from '../kit/mesh/bench-service.ts'
import { visible } from '../kit/output/text.ts'

/** Milliseconds that a host has for each answer to the demo's check. @limit Internal */
const HOST_CHECK_MS = 5_000

type Root = Pick<ActorInfo, 'name' | 'groups' | 'modules'>

interface CheckedHost {
  /** Safe to print. */
  readonly name: string
  /** Why it cannot run the shop, with the cure. */
  readonly obstacle: string | undefined
}

/** Whether an actor stands for a machine: it hosts actors, or it is a `greenroom up`. */
export function isMachine({ groups, modules }: Root): boolean {
  return groups.includes(HOSTS_GROUP) || modules.includes(benchService.namespace)
}

/** Asks a machine whether it can run the shop. */
export async function checkHost(root: Root, portal: Portal, mesh: string): Promise<CheckedHost> {
  // Vitals only improve the message, so a host may refuse them.
  const [answer] = await askAll([portal], () => readVitals(portal, { brief: true }), HOST_CHECK_MS)
  const vitals = answer!.value
  const name = visible(root.name === DEFAULT_ROOT_NAME ? (vitals?.host ?? root.name) : root.name)
  return { name, obstacle: await checkCode(root, portal, mesh) }
}

async function checkCode(root: Root, portal: Portal, mesh: string): Promise<string | undefined> {
  if (!root.groups.includes(CODE_GROUP))
    return "it accepts no code: add --allow-code to its 'greenroom up' or 'greenroom install'"
  const answer = (await askAll([portal], () => ask(portal, CODE_OFFER, [], ''), HOST_CHECK_MS))[0]!
  if (answer.silent === undefined) return undefined
  if (!answer.isRefused) return `${answer.silent}; see 'greenroom doctor'`
  const grant = `greenroom grant ID code spawn observe --at ${visible(root.name)} --mesh ${mesh}`
  return `it requires a grant: run '${grant}' there, with the id that 'greenroom can' prints here, and accept it here`
}

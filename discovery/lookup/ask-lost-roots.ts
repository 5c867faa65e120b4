import type { ActorRef } from '../../node/errors/errors.ts'
import { failAfterLoopTime } from '../../node/scopes/fail-after-loop-time.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { LOOK } from '../shell/builtins.ts'

/**
 * After a revocation, ban or rotation, this many roots are asked which roots they have declared dead. Each has this
 * long to answer.
 * @limit Internal, with ASK_LOST_MS
 */
const MAX_ASKED_FOR_LOST = 3
const ASK_LOST_MS = 2_000

/**
 * Asks roots which others they have declared dead, although those may only be cut off. A root that has just started,
 * such as a command's, has seen no such verdict itself.
 *
 * @param roots roots that have just answered, oldest first
 */
export async function askLostRoots(roots: readonly Portal[]): Promise<ActorRef[]> {
  const askRoot = async (root: Portal): Promise<ActorRef[]> => {
    const { lost = [] } = await failAfterLoopTime(ASK_LOST_MS, () => ask(root, LOOK, { limit: 0 }))
    return lost.filter(({ name, id }) => typeof name === 'string' && typeof id === 'string')
  }
  // The change has been made, so a root that fails now must not fail it.
  const answers = await Promise.allSettled(roots.slice(0, MAX_ASKED_FOR_LOST).map(askRoot))
  const lost = answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []))
  return [...new Map(lost.map(({ name, id }) => [id, { name, id }])).values()]
}

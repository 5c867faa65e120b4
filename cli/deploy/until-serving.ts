import { visible } from '../kit/output/text.ts'
import { pause } from '../../node/async/wait-at-most.ts'
import { ProtocolError } from '../../node/errors/errors.ts'
import * as shape from '../../node/input/shapes.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { UNREADY_DEPLOYMENTS } from '../../deploy/builtins.ts'
import { blocksReadiness, UNREADY, type Unready } from '../../deploy/records/unready.ts'

/** How long `health` and systemd wait for the deployments of a host that has just started. @limit Internal */
export const HOST_READY_MS = 120_000
const READY_POLL_MS = 200

/** Waits until a root serves its deployments, or until waiting no longer helps. Returns those that it does not serve. */
export async function untilServing(root: Portal, waitMs: number): Promise<Unready[]> {
  const deadline = performance.now() + waitMs
  for (;;) {
    const unready = shape.read(UNREADY, await ask(root, UNREADY_DEPLOYMENTS), (why) => new ProtocolError(why))
    if (!unready.some(blocksReadiness) || performance.now() >= deadline) return unready
    await pause(READY_POLL_MS, { scopes: [currentScope()] })
  }
}

/** One line, which is escaped. */
export function showUnready({ name, state, problem }: Unready): string {
  if (name === undefined) return 'this host is still asking the others what it should run'
  const what = {
    starting: 'is still starting',
    failing: 'does not serve on this host, but does on another',
    down: 'does not serve on this host',
  }[state]
  return visible(`${name} ${what}${problem === undefined ? '' : `: ${problem.split('\n')[0]}`}`)
}

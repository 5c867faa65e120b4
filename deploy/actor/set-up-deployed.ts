// Runs in the deployed actor.
import { pollUntil } from '../../node/async/poll-until.ts'
import { pause, waitAtMost } from '../../node/async/wait-at-most.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { setUpSelf } from '../../nursery/spawn/serve-setup.ts'
import { CleanUp } from './clean-up.ts'
import { declaredReadiness } from './defer-ready.ts'
import { findMain } from './find-main.ts'
import { MainTask } from './main-task.ts'
import { printWarning } from './print-warning.ts'
import { untilChildrenStarted } from './starting-children.ts'
import type { DeployedStart } from '../builtins.ts'
import { scaled, SETTLE_MS } from '../waits.ts'

/** A deployed actor whose children are still starting joins its groups after this much more time. @limit Internal */
// Their set-up may call those groups, and waits 10 s for a member by default.
const JOIN_DELAY_MS = 5_000

/** Begins the main function, and waits until the actor is ready. Returns its groups. */
export async function setUpDeployed(
  runtime: ActorRuntime,
  peer: string,
  groups: unknown,
  start: DeployedStart,
): Promise<readonly string[]> {
  const deadline = performance.now() + start.startMs
  let childrenReady: Promise<void> | undefined
  await setUpSelf(runtime, peer, groups, async () => {
    const scopes = [currentScope()]
    await beginMain(runtime, start)
    await pause(scaled(SETTLE_MS), { scopes })
    if (declaredReadiness() === 'nothing') {
      childrenReady = untilChildrenReady(runtime, deadline)
      await waitAtMost(JOIN_DELAY_MS, childrenReady, { scopes })
    }
    await untilDeclaredReady(deadline, start.startMs)
  })
  await childrenReady
  return runtime.actor.groups
}

async function beginMain(runtime: ActorRuntime, { url, main }: DeployedStart): Promise<void> {
  const task = main === undefined ? undefined : new MainTask(runtime, await findMain(runtime, url, main))
  runtime.drain.participants.add(new CleanUp(runtime, task))
}

/** The program has not asked for this wait, so its timeout fails nothing. */
async function untilChildrenReady(runtime: ActorRuntime, deadline: number): Promise<void> {
  const late = await untilChildrenStarted(runtime, deadline)
  if (late.length > 0)
    printWarning(`--start-timeout is over, so this version counts as ready; still starting: ${late.join(', ')}`)
}

async function untilDeclaredReady(deadline: number, startMs: number): Promise<void> {
  await pollUntil(() => declaredReadiness() !== 'not yet' || performance.now() >= deadline)
  if (declaredReadiness() !== 'not yet') return
  const why = `the function that deferReady() returned was not called within ${startMs} ms (--start-timeout)`
  throw new GreenroomError('DEPLOY_FAILED', why)
}

import { warnOfSlowness } from '../../node/actor/log.ts'
import { pollUntil } from '../../node/async/poll-until.ts'
import { OpenResource, type OpenWork, WorkList } from '../../node/scopes/open-work.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { listWork } from '../../nursery/runtime/unfinished-work.ts'
import { Task } from '../../rpc/callee/task.ts'
import { serve, type ServedBuiltin } from '../../rpc/functions/define-builtin.ts'
import { AWAIT_LEFT_CALLS } from './builtins.ts'

/** A worker's side of its replacement after `maxTasks`. */
export const leftCallsBuiltin: ServedBuiltin<ActorRuntime> = serve(AWAIT_LEFT_CALLS, async (runtime) => {
  const { scope } = runtime
  if (scope.work !== undefined) return await pollUntil(() => leftWork(runtime).length === 0)
  scope.work = new WorkList(undefined)
  scope.onCancel(() => {
    const cut = [...new Set(leftWork(runtime).map(({ what }) => what))]
    const cure = "Await it in the task, or raise the pool's graceMs if the worker was replaced"
    if (cut.length > 0) scope.run(warnOfSlowness, 'nursery', `the worker's stop cuts off: ${listWork(cut)}. ${cure}`)
  })
})

/** The calls of tasks that have ended, and their streams that are still being read. */
function leftWork({ scope, rpc }: ActorRuntime): OpenWork[] {
  const running = new Set(rpc.userCalls())
  return scope.work!.all().filter((work) => {
    const task = work.scope.lineage().findLast((one) => one instanceof Task)
    // After a cancel, a stream no longer tells whether it was in use.
    const isIdle = work instanceof OpenResource && !work.isInUse && !work.scope.cancelled
    return task !== undefined && !running.has(task) && !isIdle
  })
}

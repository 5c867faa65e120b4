// A caller's side of pausing and resuming a workflow. Any replica can serve both, and both may be repeated.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import type { Member } from '../../patterns/service/member.ts'
import { NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import { CallScope } from '../../rpc/caller/call-scope.ts'
import { askStream } from '../../rpc/functions/define-builtin.ts'
import { type PauseAct, RUN_PAUSE } from '../admin/builtins.ts'
import { loadClient } from './handle.ts'
import { streamFromReplicas } from './replica-stream.ts'

/** @param args the arguments of `pause` or `resume`, as given */
export async function changePause(act: PauseAct, workflow: string, args: readonly unknown[]): Promise<void> {
  const tenant = readTenant(act, args)
  const functionId = `${workflow}#$${act}`
  const id = crypto.randomUUID()
  const open = (portal: Member['portal']): AsyncIterable<unknown> =>
    askStream(portal, RUN_PAUSE, act, workflow, tenant, undefined, id)
  const replicas = (await loadClient()).directory.replicasOf(workflow)
  const scope = new CallScope(currentScope(), new CancelScope(), NO_OPTIONS, `calling ${functionId}`)
  try {
    for await (const _confirmation of streamFromReplicas(replicas, { functionId, open }, scope)) return
  } finally {
    scope.close()
  }
}

/** Returns null for all tenants. Only a missing argument means that, because an undefined tenant is usually a mistake. */
function readTenant(act: PauseAct, args: readonly unknown[]): string | null {
  const [tenant] = args
  if (args.length === 0) return null
  if (args.length > 1) throw new InvalidArgument(`${act} takes one tenant, got ${args.length}: call it for each`)
  if (typeof tenant === 'string' || Number.isFinite(tenant)) return String(tenant)
  throw new InvalidArgument(
    `a tenant is a string or a number, got ${showGiven(tenant)}: for all tenants, call ${act}() without an argument`,
  )
}

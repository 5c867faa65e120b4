import { showCalled } from '../../../node/actor/show-key.ts'
import { CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'
import type { CallOptions, Layered } from '../../../rpc/caller/call-options.ts'
import { CallScope } from '../../../rpc/caller/call-scope.ts'

export interface KeyCall {
  readonly kind: string
  readonly key: string
  readonly functionId: string
  readonly options: Layered<CallOptions>
}

/** The scope that applies a call's options to all its attempts. */
export function scopeOf(call: KeyCall): CallScope {
  const scope = new CallScope(currentScope(), new CancelScope(), call.options, `calling ${showCalled(call)}`)
  scope.isUsers = true
  scope.key = call.key
  return scope
}

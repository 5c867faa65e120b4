// A caller's side of `follow()`. It needs none of the workflow's code, so a gateway uses it too.
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import type { Drain } from '../../nursery/runtime/drain.ts'
import type { Member } from '../../patterns/service/member.ts'
import { NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import { CallScope } from '../../rpc/caller/call-scope.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { throughOutages } from '../kind/outages.ts'
import { type Emitted, EmittedFilter, FOLLOW } from '../kind/run-state.ts'
import type { KindReplicas } from '../routing/kind-replicas.ts'
import type { EncodedEmitted } from '../workflow/replay/emissions.ts'
import { streamFromReplicas } from './replica-stream.ts'

/**
 * Yields each value once, whichever replicas it comes from, and null when the run has ended.
 *
 * @param drain given for another actor's or a page's stream, which must not delay the drain. At a drain it ends without null.
 */
export async function* followRun(
  replicas: KindReplicas,
  { workflow, key }: { readonly workflow: string; readonly key: string },
  drain?: Drain,
): AsyncGenerator<Emitted | null, void> {
  if (drain?.hasBegun === true) return
  const functionId = `${workflow}#${FOLLOW}`
  const draining = new CancelScope()
  const participant = { onBegin: async (): Promise<void> => draining.cancel('this actor is draining') }
  const scope = new CallScope(currentScope(), draining, NO_OPTIONS, `following a run of '${workflow}'`)
  scope.key = key
  const open = (portal: Member['portal']): AsyncIterable<unknown> => portal.stream(functionId, [key])
  const filter = new EmittedFilter()
  drain?.participants.add(participant)
  try {
    for await (const item of throughOutages(scope, () =>
      streamFromReplicas(replicas, { functionId, key, open }, scope),
    )) {
      if (item === null) return yield null
      const emitted = item as EncodedEmitted
      if (filter.isNew(emitted)) yield { ...emitted, value: decode(emitted.value) }
    }
  } catch (error) {
    if (!draining.cancelled) throw error
  } finally {
    drain?.participants.delete(participant)
    scope.close()
  }
}

import type { Member } from '../../patterns/service/member.ts'
import type { CallScope } from '../../rpc/caller/call-scope.ts'
import { isAnswer, type Refusal, type Reply } from '../kind/protocol.ts'
import type { KindReplicas } from '../routing/kind-replicas.ts'
import { Attempts, refusalKeyOf } from './attempts.ts'

export interface StreamRequest {
  /** Names the request in errors, and among the refusals of replicas. */
  readonly functionId: string
  /** Chooses the replica. Without a key, any replica will do. */
  readonly key?: string | undefined
  /** Opens a stream of replies. */
  readonly open: (portal: Member['portal']) => AsyncIterable<unknown>
}

/** Yields the items of a replica's stream, and opens another whenever one ends. */
export async function* streamFromReplicas(
  replicas: KindReplicas,
  { functionId, key, open }: StreamRequest,
  scope: CallScope,
): AsyncGenerator<unknown, never> {
  const attempts = new Attempts(replicas, refusalKeyOf(functionId, scope), key, scope, true)
  try {
    for (;;) {
      const replica = await attempts.next()
      const stream = scope.run(() => open(replica.portal))[Symbol.asyncIterator]()
      let reading: Promise<IteratorResult<unknown>> | undefined
      let end: Refusal | undefined
      try {
        while (end === undefined) {
          reading = stream.next()
          const { done, value } = await replicas.whileAnswering(replica, reading)
          reading = undefined
          const reply = value as Reply
          if (done === true) break
          if (isAnswer(reply)) {
            attempts.succeeded()
            yield reply[0]
          } else end = reply
        }
      } catch (error) {
        attempts.failed(replica, error)
        continue
      } finally {
        // A silent replica's stream is closed when it speaks again. If it fails instead, nobody reads it any more.
        if (reading === undefined) await stream.return?.()
        else reading.then(async () => await stream.return?.()).catch(() => {})
      }
      if (end === undefined) await attempts.pause()
      else attempts.refused(replica, end)
    }
  } catch (error) {
    throw attempts.explain(error)
  }
}

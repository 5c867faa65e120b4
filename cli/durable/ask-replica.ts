import { describeFailure } from '../kit/command-error.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { NotGranted, type Portal, RemoteActorError } from '../../index.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { askWithin } from '../../nursery/inspect/ask-all.ts'
import { type EntityReplica, entityReplicas } from './store-faults.ts'

/** Replicas of a kind that the dashboard asks in turn, and its wait for each. @limit Internal, with ASKED_REPLICA_MS */
const MAX_ASKED_REPLICAS = 8
const ASKED_REPLICA_MS = 5_000

/**
 * Asks the replicas of a kind until one answers. They share a store, but may differ in code and in grants.
 *
 * @param mayGoOn whether the next replica may be asked after this failure
 * @throws the first error, if none answers
 */
export async function askReplica<T>(
  meshView: MeshView,
  kind: string,
  ask: (portal: Portal) => Promise<T>,
  mayGoOn: (error: unknown) => boolean = () => true,
  timeoutMs: number = ASKED_REPLICA_MS,
): Promise<T> {
  const replicas = entityReplicas(meshView.members()).filter(({ kinds }) => kinds.includes(kind))
  if (replicas.length === 0) throw new Error(`no actor serves '${kind}' now: start one that has it in its modules`)
  // In a rolling deploy, the youngest replicas have the newest code.
  const inOrder = replicas.toReversed().toSorted((a, b) => Number(isFit(b)) - Number(isFit(a)))
  const errors: unknown[] = []
  for (const replica of inOrder.slice(0, MAX_ASKED_REPLICAS)) {
    try {
      return await askWithin(timeoutMs, async () => await ask(meshView.portal(replica)))
    } catch (error) {
      currentScope().throwIfCancelled()
      if (!mayGoOn(error)) throw error
      errors.push(error)
    }
  }
  throw errors[0]
}

export function missingRight(error: unknown): string | undefined {
  const cause = error instanceof RemoteActorError ? error.cause : error
  return cause instanceof NotGranted ? cause.right : undefined
}

/** Says why {@link askReplica} has failed. Control characters in the text are escaped. */
export function whyUnanswered(error: unknown): string {
  const right = missingRight(error)
  return describeFailure(right === undefined ? error : `this needs the right '${right}'`)
}

function isFit({ status, fault }: EntityReplica): boolean {
  return status === 'up' && fault === undefined
}

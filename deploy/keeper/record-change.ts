import type { Operator } from '../../node/actor/actor-events.ts'
import { areaLog } from '../../node/actor/log.ts'
import type { ActorRef } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { showRequester } from '../../nursery/runtime/requester.ts'
import type { Release } from '../records/deployment.ts'

/** A change of what a host runs. */
interface Changed {
  readonly type: 'deployed' | 'undeployed' | 'reverted'
  readonly subject: ActorRef
  readonly from: Release | undefined
  readonly to?: Release | undefined
  /** A command's change has `by`, and the host's own has `why`. */
  readonly by?: Operator
  readonly why?: string
}

/** Tells the log and the history. */
export function recordChange({ self, history }: ActorRuntime, changed: Changed): void {
  const { type, subject, why, by = { name: self.name, id: self.id, observer: false } } = changed
  const line = `${showRequester(by)} ${type} ${subject.name}${why === undefined ? '' : `, because ${why}`}`
  areaLog('deploy')[type === 'reverted' ? 'warn' : 'info'](line)
  history?.record({ type, subject, by, why, data: dataOf(changed) })
}

/** `release` is the number of the rollout that came, or was reverted. */
function dataOf({ type, from, to }: Changed): Record<string, unknown> {
  if (type === 'undeployed') return { version: from?.version }
  const versions = { version: to?.version, previous: from?.version }
  if (type === 'reverted') return { ...versions, release: from?.rollout.serial }
  return { ...versions, release: to?.rollout.serial, rollback: to?.origin === undefined ? undefined : true }
}

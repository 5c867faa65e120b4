import type { Operator } from '../../node/actor/actor-events.ts'
import { areaLog } from '../../node/actor/log.ts'
import type { ActorRef } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { showRequester } from '../../nursery/runtime/requester.ts'

/** Something that was done to a deployment, and that leaves its release as it is. */
interface Act {
  readonly act: 'restart' | 'exec'
  readonly subject: ActorRef
  /** A command's act has `by`, and the host's own has `why`. */
  readonly by?: Operator
  readonly why?: string
  /** The command of `exec`. */
  readonly what?: string
}

/** Tells the log and the history. */
export function recordAct({ self, history }: ActorRuntime, done: Act): void {
  const { act, subject, why, what, by = { name: self.name, id: self.id, observer: false } } = done
  const did = act === 'exec' ? `ran a command in ${subject.name}: ${what}` : `restarted ${subject.name}`
  areaLog('deploy').info(`${showRequester(by)} ${did}${why === undefined ? '' : `: ${why}`}`)
  history?.record({ type: 'act', act, subject, by, why, what, data: { observer: by.observer } })
}

import { InvalidArgument } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { trackCall } from '../../node/scopes/open-work.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import type { Kind } from '../kind/kind.ts'
import { modeOf, readStartOptions } from '../kind/start-options.ts'
import type { BulkStarts, RunStartOptions } from '../kind/workflow-types.ts'
import { pathOf } from '../store/format.ts'
import { entityClients } from './feature.ts'
import { requestWriters } from './run-handle.ts'
import { StartList } from './start-list.ts'
import type { StartSender } from './start-sender.ts'

const startSenders = new LazyState<StartSender>(async () => (await import('./start-sender.ts')).StartSender)

/** A workflow's `startMany` and `with`. */
export function bulkStarts(kind: Kind, options: RunStartOptions = {}): BulkStarts {
  return {
    startMany: (...args) =>
      trackCall(currentScope().work, `calling startMany() of '${kind.name}'`, startMany(kind, options, args)),
    with: (more) => bulkStarts(kind, { ...options, ...readStartOptions(more, 'workflow.with') }),
  }
}

async function startMany(kind: Kind, options: RunStartOptions, [given, extra]: unknown[]): Promise<boolean[]> {
  if (typeof extra === 'object')
    throw new InvalidArgument('startMany takes only one list: for options, call with({ delayMs }).startMany(list)')
  const { transaction, replace = false } = options
  const list = new StartList(kind.name, given, replace)
  const runtime = currentRuntime()
  // An entity's function that forgets to await this must fail, although no start is under way yet.
  const endWait = entityClients.of(runtime)?.beginWait(pathOf(kind.name, '…'))
  try {
    if (transaction === undefined) await (await startSenders.load(runtime)).send(kind, list, modeOf(options))
    else await (await requestWriters.load(runtime)).writeStarts(transaction, kind, list, modeOf(options))
    return list.results() as boolean[]
  } finally {
    endWait?.()
  }
}

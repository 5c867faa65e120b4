import type { Discovery } from '../../discovery/shell/discovery.ts'
import type { ActorRef } from '../../node/errors/errors.ts'
import type { HistoryWriter } from '../../node/history/history-writer.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import type { Children } from '../../nursery/process/children.ts'
import type { RuntimeOptions } from '../../nursery/runtime/runtime-options.ts'

/** The part of `ActorRuntime` that grants use. The runtime contains them, so they cannot import its type. */
export interface GuardedActor {
  readonly options: RuntimeOptions
  readonly self: ActorRef
  readonly scope: CancelScope
  readonly rpc: Rpc
  readonly discovery: Discovery
  readonly children: Children
  readonly history: HistoryWriter | undefined
  atEnd(stop: () => unknown): void
}

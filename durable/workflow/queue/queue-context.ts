import type { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import type { Kind } from '../../kind/kind.ts'
import type { Store } from '../../store/store.ts'
import type { LocalCalls } from '../format/local-calls.ts'
import type { RunFinder } from '../format/run-finder.ts'
import type { QueuePeers } from './queue-peers.ts'

/** What the parts of one workflow's queue share. */
export interface QueueContext {
  /** The actor's scope, or for the parts of a dispatcher the scope that ends with that dispatcher. */
  readonly scope: CancelScope
  /** Returns the workflow's current code, which changes when a new copy of its module is loaded. */
  readonly kind: () => Kind
  readonly store: Store
  readonly calls: LocalCalls
  readonly finder: RunFinder
  readonly peers: QueuePeers
}

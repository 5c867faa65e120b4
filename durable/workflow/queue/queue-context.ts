import type { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import type { Kind } from '../../kind/kind.ts'
import type { Store } from '../../store/store.ts'
import type { LocalCalls } from '../format/local-calls.ts'
import type { RunFinder } from '../format/run-finder.ts'
import type { QueuePeers } from './queue-peers.ts'

/** What the parts of one workflow's queue share. */
export interface QueueContext {
  /** Its cancel ends the part's work. */
  readonly scope: CancelScope
  /** A new copy of the workflow's module replaces it. */
  readonly kind: () => Kind
  readonly store: Store
  readonly calls: LocalCalls
  readonly finder: RunFinder
  readonly peers: QueuePeers
}

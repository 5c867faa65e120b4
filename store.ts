// greenroom/store: for authors of stores.
// The main entry checks the Node version and the launcher, and registers the error classes.
import './index.ts'

// # Stores
// The interface between entities and a database. You need it only to write
// docs/reference/stores.md#a-store-of-your-own.
export { StoreFailed } from './durable/store/store.ts'
export type {
  Store,
  StoredReceipt,
  StoredRow,
  StoredTimer,
  StoreRequest,
  StoreResult,
  StoreWrite,
  TimerEntry,
} from './durable/store/store.ts'
export type {
  FieldCondition,
  FieldLayout,
  IndexingOptions,
  StoredFields,
  StoreFilter,
  StoreQuery,
  TextRange,
} from './durable/store/store-queries.ts'
export { type OpenStore, storeContract, type StoreLaw } from './testing/store-contract/store-contract.ts'

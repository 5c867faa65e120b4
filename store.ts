// greenroom/store: for authors of stores.
// Released names come through the main entry, which keeps them. Export a new name here alone, from its own file.

// # Stores
// The interface between entities and a database. You need it only to write
// docs/reference/stores.md#a-store-of-your-own.
export { StoreFailed } from './index.ts'
export type {
  Store,
  StoredReceipt,
  StoredRow,
  StoredTimer,
  StoreRequest,
  StoreResult,
  StoreWrite,
  TimerEntry,
} from './index.ts'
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

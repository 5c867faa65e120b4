import { CancelScope } from '../node/scopes/cancel-scope.ts'
import { NO_OPTIONS } from '../rpc/caller/call-options.ts'
import { CallScope } from '../rpc/caller/call-scope.ts'
import { followKey } from './follow-key.ts'
import type { KeyWatch } from './key-watch.ts'
import type { MeshParts } from './mesh-parts.ts'
import type { WebSnapshot, WebStore } from './types.ts'

/** A store keeps its watch this long after its last subscriber, so that a component can mount again. @limit Internal */
const STORE_LINGER_MS = 1_000

type Watched = Pick<KeyWatch, 'kind' | 'name' | 'key'>
type Snapshot = WebSnapshot<unknown>

const storesOfMeshes = new WeakMap<MeshParts, Map<string, WeakRef<PageStore>>>()
let collected: FinalizationRegistry<() => void> | undefined

/** Returns the same store for as long as anything refers to it, so that a component may ask at each render. */
export function storeOf(parts: MeshParts, watched: Watched): WebStore<unknown> {
  const stores = storesOfMeshes.get(parts) ?? new Map<string, WeakRef<PageStore>>()
  storesOfMeshes.set(parts, stores)
  const id = `${watched.kind}#${watched.name}/${watched.key}`
  let store = stores.get(id)?.deref()
  if (store !== undefined) return store
  store = new PageStore(parts, watched)
  stores.set(id, new WeakRef(store))
  collected ??= new FinalizationRegistry((forget) => forget())
  collected.register(store, forgetting(stores, id))
  return store
}

/** A closure that was made beside the store would keep it alive. */
function forgetting(stores: Map<string, WeakRef<PageStore>>, id: string): () => void {
  return () => {
    if (stores.get(id)?.deref() === undefined) stores.delete(id)
  }
}

/** One watch for any number of subscribers. It is open only while it has some. */
class PageStore implements WebStore<unknown> {
  readonly #parts: MeshParts
  readonly #watched: Watched
  readonly #listeners = new Set<(snapshot: Snapshot) => void>()
  #snapshot: Snapshot = { status: 'loading', state: undefined, error: undefined }
  /** Set while the watch is open. */
  #watching: CancelScope | undefined
  #lingering: ReturnType<typeof setTimeout> | undefined

  constructor(parts: MeshParts, watched: Watched) {
    this.#parts = parts
    this.#watched = watched
  }

  readonly getSnapshot = (): Snapshot => this.#snapshot

  readonly subscribe = (listener: (snapshot: Snapshot) => void): (() => void) => {
    const own = (snapshot: Snapshot): void => listener(snapshot)
    clearTimeout(this.#lingering)
    if (this.#watching === undefined) void this.#watch()
    this.#listeners.add(own)
    // Svelte needs the first value at once.
    own(this.#snapshot)
    return () => {
      if (!this.#listeners.delete(own) || this.#listeners.size > 0) return
      this.#lingering = setTimeout(() => this.#stop(), STORE_LINGER_MS).unref()
    }
  }

  async #watch(): Promise<void> {
    const { session } = this.#parts
    const watching = new CancelScope()
    const scope = new CallScope(session.scope, watching, NO_OPTIONS, `watching a '${this.#watched.kind}'`)
    const onValue = (state: unknown): void => this.#set({ status: 'live', state, error: undefined })
    const onInterrupted = (): void => {
      if (!watching.cancelled) this.#markStale()
    }
    this.#watching = watching
    try {
      await scope.translate(followKey(this.#parts, { ...this.#watched, onValue, onInterrupted }, scope))
    } catch (error) {
      if (watching.cancelled || session.scope.cancelled) return
      // The next subscriber tries again. A user who has lost the key must not go on seeing it.
      this.#watching = undefined
      this.#set({ status: 'failed', state: undefined, error: error as Error })
    }
  }

  #stop(): void {
    this.#watching?.cancel()
    this.#watching = undefined
    this.#markStale()
  }

  #markStale(): void {
    if (this.#snapshot.status === 'live') this.#set({ ...this.#snapshot, status: 'stale' })
  }

  #set(snapshot: Snapshot): void {
    this.#snapshot = snapshot
    // A listener's error is then reported as uncaught, and disturbs nothing here.
    for (const listener of this.#listeners) queueMicrotask(() => this.#listeners.has(listener) && listener(snapshot))
  }
}

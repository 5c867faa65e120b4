// The rows that an application's own transactions insert: requests to runs, and the results of `once`. Both are pages under
// their run's path, so they are exported and erased with it. See docs/internals/transactions.md.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { type DumpEntry, SEND_PREFIX, TIMER_PREFIX } from './format.ts'
import type { StoredTimer } from './store.ts'

/** A request's name goes on with its number. As a send, it outlasts the deletion of an earlier run with its key. */
export const REQUEST_NAME: string = `${SEND_PREFIX}request `
/** Its id goes on with its workflow, a slash and its number. */
export const REQUEST_ID = 'request:'
/** The name and the id of a result of `once` go on with its step's id. */
export const ONCE_NAME: string = `${TIMER_PREFIX}once `
export const ONCE_ID = 'once:'

/** A replica's access to those rows. Each method rejects with `StoreFailed`. */
export interface StoredInbox {
  /** The oldest request of each workflow that has any, for up to 1,000 workflows. */
  heads(): Promise<{ workflow: string; id: string }[]>
  /** The first page of a workflow's requests, in order. */
  ofWorkflow(workflow: string): Promise<StoredTimer[]>
  /** The first page of a run's requests, in order. */
  ofRun(path: string): Promise<StoredTimer[]>
  /** For each path, whether it has a request. */
  hasRequests(paths: readonly string[]): Promise<boolean[]>
  drop(request: StoredTimer): Promise<void>
  /** Deletes the results of `once` that have committed after their run's deletion, or that its restart has left. */
  deleteOrphans(): Promise<void>
}

export function isRequest({ name }: Pick<StoredTimer, 'name'>): boolean {
  return name.startsWith(REQUEST_NAME)
}

/** For the import into a store that has no inbox, where a request would wait for ever. @throws InvalidArgument */
export function refuseRequests(entries: readonly DumpEntry[]): void {
  const request = entries.find((entry) => entry.type === 'timer' && isRequest(entry))
  if (request === undefined) return
  throw new InvalidArgument(
    `the run ${showGiven(request.path)} has a transaction's request, which only a store in PostgreSQL applies: let a replica take it or erase it, and export again`,
  )
}

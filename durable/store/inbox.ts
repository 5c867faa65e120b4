// The rows that an application's own transactions insert: requests to runs, and the results of `once`. Both are pages under
// their run's path, so they are exported and erased with it. See docs/internals/transactions.md.
import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { type DumpEntry, SEND_PREFIX, TIMER_PREFIX } from './format.ts'
import type { StoredTimer, StoreWrite } from './store.ts'

/** The prefix of a request's name, before its number. As a send, a request outlasts the deletion of an earlier run with its key. */
export const REQUEST_NAME: string = `${SEND_PREFIX}request `
/** The prefix of a request's id, before its workflow, a slash and its number. */
export const REQUEST_ID = 'request:'
/** The prefixes of the name and the id of a result of `once`, before its step's id. */
export const ONCE_NAME: string = `${TIMER_PREFIX}once `
export const ONCE_ID = 'once:'

/** A replica's access to requests and the results of `once`. Each method rejects with `StoreFailed`. */
export interface StoredInbox {
  /** The oldest request of each workflow that has any, for up to 1,000 workflows. `ms` is the server's time for finding them. */
  heads(): Promise<{ heads: { workflow: string; id: string }[]; ms: number }>
  /**
   * Returns false if these workflows have got no request since the last call, except by an import or with {@link numberAfter}.
   * Unlike `heads`, it reads only the rows with new numbers.
   */
  mayHaveNewRequests(workflows: readonly string[]): Promise<boolean>
  /** The first page of a workflow's requests, in order. */
  ofWorkflow(workflow: string): Promise<StoredTimer[]>
  /** The first page of a run's requests, in order. */
  ofRun(path: string): Promise<StoredTimer[]>
  /** For each path, the name of its last request. */
  lastRequests(paths: readonly string[]): Promise<(string | undefined)[]>
  drop(request: StoredTimer): Promise<void>
  /** Deletes the results of `once` that have committed after their run's deletion, or that its restart has left. */
  deleteOrphans(): Promise<void>
}

export function isRequest({ name }: Pick<StoredTimer, 'name'>): boolean {
  return name.startsWith(REQUEST_NAME)
}

/** Whether a write is that of a plain start, which must not overtake the requests of its run. */
export function yieldsToRequests({ base, rev, receipts, setTimers }: StoreWrite): boolean {
  return rev !== base && receipts.some(({ id }) => id.endsWith('#start')) && !setTimers.some(isRequest)
}

/**
 * Returns a number for a request that takes none from the database. It sorts after its run's last request, and before the
 * database's next number.
 *
 * @param last the name of that request, if any
 */
export function numberAfter(last: string | undefined, uniqueId: string): string {
  const [number = '0'.repeat(19), count = '0'] = last?.slice(REQUEST_NAME.length).split('.') ?? []
  return [number, String(Number(count) + 1).padStart(10, '0'), uniqueId].join('.')
}

/** For the import into a store that has no inbox, where a request would wait for ever. @throws InvalidArgument */
export function refuseRequests(entries: readonly DumpEntry[]): void {
  const request = entries.find((entry) => entry.type === 'timer' && isRequest(entry))
  if (request === undefined) return
  throw new InvalidArgument(
    `the run ${showGiven(request.path)} has a waiting request, which only a store in PostgreSQL applies: let a replica take it or erase it, and export again`,
  )
}

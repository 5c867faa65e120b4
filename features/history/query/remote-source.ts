import { isPeerId } from '../../../discovery/records/signing.ts'
import { ProtocolError } from '../../../node/errors/errors.ts'
import { failAfterLoopTime } from '../../../node/scopes/fail-after-loop-time.ts'
import type { Portal } from '../../../rpc/caller/portal.ts'
import { type ArgumentsOf, ask, type ResultOf, type ValueBuiltin } from '../../../rpc/functions/define-builtin.ts'
import { HISTORY_BYTES, HISTORY_LIST, HISTORY_READ } from '../builtins.ts'
import type { HistorySource, Listing, Page, Segment } from '../store/history-source.ts'
import { isEntry } from '../store/parse-entry.ts'

/** Reads another host's store through one of its roots, and checks the shape of each answer. */
export function remoteSource(portal: Portal, timeoutMs: number): HistorySource {
  async function checked<B extends ValueBuiltin>(
    isValid: (answer: ResultOf<B>) => boolean,
    builtin: B,
    ...args: ArgumentsOf<B>
  ): Promise<ResultOf<B>> {
    const answer = await failAfterLoopTime(timeoutMs, () => ask(portal, builtin, ...args))
    if (!isValid(answer)) throw new ProtocolError(`the answer to ${builtin.name} has the wrong shape`)
    return answer
  }
  return {
    list: (filter) => checked(isListing, HISTORY_LIST, filter),
    read: ({ log, name, size }, filter, start) => checked(isPage, HISTORY_READ, { log, name, size }, filter, start),
    bytes: ({ log, name, size }) => checked((bytes) => bytes instanceof Uint8Array, HISTORY_BYTES, { log, name, size }),
  }
}

function isPage({ entries, gaps }: Page): boolean {
  return entries.every(isEntry) && gaps.every(({ missing, host, why }) => areTexts(missing, host, why))
}

function isListing(listing: Listing): boolean {
  return isPage(listing) && areTexts(listing.host, listing.own ?? '') && listing.segments.every(isSegment)
}

function isSegment({ log, name, host, from, to, size, first, next }: Segment): boolean {
  return isPeerId(log) && areTexts(name, host, from, to) && [size, first, next].every(Number.isSafeInteger)
}

function areTexts(...values: unknown[]): boolean {
  return values.every((value) => typeof value === 'string')
}

import { isPeerId } from '../../../discovery/records/signing.ts'
import { ProtocolError } from '../../../node/errors/errors.ts'
import { failAfterLoopTime } from '../../../node/scopes/fail-after-loop-time.ts'
import type { Portal } from '../../../rpc/caller/portal.ts'
import { builtinId } from '../../../rpc/functions/builtins.ts'
import type { HistoryBuiltins } from '../history-builtins.ts'
import type { HistorySource, Listing, Page, Segment } from '../store/history-source.ts'
import { isEntry } from '../store/parse-entry.ts'

/** Reads another host's store through one of its roots, and checks the shape of each answer. */
export function remoteSource(portal: Portal, timeoutMs: number): HistorySource {
  async function ask<T>(name: keyof HistoryBuiltins, isValid: (answer: T) => boolean, ...args: unknown[]): Promise<T> {
    const answer = (await failAfterLoopTime(timeoutMs, () => portal.call(builtinId(name), ...args))) as T
    if (!isValid(answer)) throw new ProtocolError(`the answer to ${name} has the wrong shape`)
    return answer
  }
  return {
    list: (filter) => ask('historyList', isListing, filter),
    read: ({ log, name, size }, filter, start) => ask('historyRead', isPage, { log, name, size }, filter, start),
    bytes: ({ log, name, size }) =>
      ask<Uint8Array>('historyBytes', (bytes) => bytes instanceof Uint8Array, { log, name, size }),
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

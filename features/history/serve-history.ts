import { isPeerId } from '../../discovery/records/signing.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions } from '../../node/input/read-options.ts'
import { MAX_NAMED_ACTORS } from '../../nursery/events/observed.ts'
import type { CopyReply } from './builtins.ts'
import type { EntryFilter } from './store/entry-filter.ts'
import type { Listing, Page, SegmentRef } from './store/history-source.ts'
import { keepCopy } from './store/keep-copy.ts'
import { LocalSource } from './store/local-source.ts'
import { isSegmentName, SEGMENT_BYTES } from './store/segment-log.ts'

const count = option.integer(0, Number.MAX_SAFE_INTEGER)
const text = option.string()
const texts = option.list(text, MAX_NAMED_ACTORS)

/** Checks the arguments that it takes as `unknown`. */
export interface HistoryServer {
  list(filter: unknown): Promise<Listing>
  read(segment: unknown, filter: unknown, start: number): Promise<Page>
  bytes(segment: unknown): Promise<Uint8Array>
  copy(log: unknown, after: unknown, batches: unknown): Promise<CopyReply>
}

/** Lets members read this host's store and add copies to it. @param ownLog returns the id of the host's log */
export function serveHistory(directory: string, ownLog: () => Promise<string>): HistoryServer {
  const source = new LocalSource(directory)
  return {
    list: (filter) => source.list(readFilter(filter)),
    read: (segment, filter, start) => source.read(readSegment(segment), readFilter(filter), start),
    bytes: (segment) => source.bytes(readSegment(segment)),
    copy: async (log, after, bytes) => {
      if (!isPeerId(log) || typeof after !== 'string' || !(bytes instanceof Uint8Array) || bytes.length > SEGMENT_BYTES)
        throw new InvalidArgument(`a copy needs a log id, a head and at most ${SEGMENT_BYTES} bytes of batches`)
      const keeper = await ownLog()
      if (log === keeper) return { keeper, head: undefined }
      return { keeper, head: await keepCopy(directory, keeper, { log, after, batches: Buffer.from(bytes) }) }
    },
  }
}

function readFilter(filter: unknown): EntryFilter {
  const types = { from: text, to: text, actors: texts, subjects: texts, types: texts }
  return readOptions('a history query', filter as EntryFilter, types)
}

/** Both names become part of a path. */
function readSegment(segment: unknown): SegmentRef {
  const { log, name, size } = (segment ?? {}) as Record<string, unknown>
  if (!isPeerId(log) || !isSegmentName(name)) throw new InvalidArgument('a segment needs the log and name of a listing')
  return { log, name, size: count(size, 'size') }
}

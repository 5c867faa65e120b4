import { isPeerId } from '../../discovery/records/signing.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions } from '../../node/input/read-options.ts'
import { MAX_NAMED_ACTORS } from '../../nursery/events/observed.ts'
import type { CopyReply } from './builtins.ts'
import type { HistoryBuiltins } from './history-builtins.ts'
import type { EntryFilter } from './store/entry-filter.ts'
import type { SegmentRef } from './store/history-source.ts'
import { keepCopy } from './store/keep-copy.ts'
import { LocalSource } from './store/local-source.ts'
import { isSegmentName, SEGMENT_BYTES } from './store/segment-log.ts'

const count = option.integer(0, Number.MAX_SAFE_INTEGER)
const text = option.string()
const texts = option.list(text, MAX_NAMED_ACTORS)

/** Lets members read this host's store and add copies to it. @param ownLog returns the id of the host's log */
export function serveHistory(directory: string, ownLog: () => Promise<string>): HistoryBuiltins {
  const source = new LocalSource(directory)
  return {
    historyList: (_peer, filter) => source.list(readFilter(filter)),
    historyRead: (_peer, segment, filter, start) =>
      source.read(readSegment(segment), readFilter(filter), count(start, 'start')),
    historyBytes: (_peer, segment) => source.bytes(readSegment(segment)),
    historyCopy: async (_peer, log, after, bytes): Promise<CopyReply> => {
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

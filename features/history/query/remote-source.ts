import { peerIdShape } from '../../../discovery/records/signing.ts'
import { ProtocolError } from '../../../node/errors/errors.ts'
import { failAfterLoopTime } from '../../../node/scopes/fail-after-loop-time.ts'
import * as v from '../../../node/input/shapes.ts'
import type { Portal } from '../../../rpc/caller/portal.ts'
import { type ArgumentsOf, ask, type ResultOf, type ValueBuiltin } from '../../../rpc/functions/define-builtin.ts'
import { HISTORY_BYTES, HISTORY_LIST, HISTORY_READ } from '../builtins.ts'
import type { HistorySource } from '../store/history-source.ts'
import { isEntry } from '../store/parse-entry.ts'

const page = v.object({
  entries: v.list(v.matching('an entry', isEntry)),
  gaps: v.list(v.object({ missing: v.string, host: v.string, why: v.string })),
})
const segment = v.object({
  log: peerIdShape,
  name: v.string,
  host: v.string,
  from: v.string,
  to: v.string,
  size: v.integer(),
  first: v.integer(),
  next: v.integer(),
})
const listing = v.object({ ...page.fields, host: v.string, own: v.nullish(v.string), segments: v.list(segment) })

/** Reads another host's store through one of its roots, and checks the shape of each answer. */
export function remoteSource(portal: Portal, timeoutMs: number): HistorySource {
  async function checked<B extends ValueBuiltin>(
    shape: v.Shape<unknown>,
    builtin: B,
    ...args: ArgumentsOf<B>
  ): Promise<ResultOf<B>> {
    const answer = await failAfterLoopTime(timeoutMs, () => ask(portal, builtin, ...args))
    if (!v.fits(shape, answer)) throw new ProtocolError(`the answer to ${builtin.name} has the wrong shape`)
    return answer
  }
  return {
    list: (filter) => checked(listing, HISTORY_LIST, filter),
    read: ({ log, name, size }, filter, start) => checked(page, HISTORY_READ, { log, name, size }, filter, start),
    bytes: ({ log, name, size }) => checked(v.bytes(0, Infinity), HISTORY_BYTES, { log, name, size }),
  }
}

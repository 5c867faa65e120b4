import * as option from '../../../node/input/option-types.ts'
import { defineBuiltin, returns, rightTo, unchecked } from '../../../rpc/functions/define-builtin.ts'
import { MAX_FUNCTION_ID } from '../../../rpc/functions/exposed.ts'
import type { CycleProbe } from '../../cycles/probes.ts'
import type { Report } from './messages.ts'

const kind = option.string(64)

/** For each shard, the peer id of the owner that serves it. `serial` changes with the list. */
export interface RouteTable {
  readonly serial: number
  readonly owners: readonly (string | null)[]
  /** The shards whose owners take only nested calls. */
  readonly closing: readonly number[]
}

/**
 * Returns `{ serial, owners, closing }` of the function's kind, with a peer id or null for each shard. It waits up to 1 s while `serial` equals `seen`.
 *
 * @needs `call` of that function
 */
export const KEYS_ROUTES = defineBuiltin({
  name: 'keysRoutes',
  needs: ([functionId]) => [rightTo('call', functionId)],
  args: [
    ['functionId', option.string(MAX_FUNCTION_ID)],
    ['seen', unchecked<number>()],
  ],
  result: returns<RouteTable>(),
})

/**
 * From one owner to another. Streams the encoding of `{ report, offers }` in pieces: the other's report, and its offers for
 * the shards in `wanted`. Nothing if it owns no such kind.
 *
 * @needs `call` of the whole kind
 */
export const KEYS_REPORT = defineBuiltin({
  name: 'keysReport',
  kind: 'stream',
  // The answer has the state of keys.
  needs: ([name]) => [rightTo('call', typeof name === 'string' ? `${name}#*` : undefined)],
  args: [
    ['kind', kind],
    ['report', unchecked<Report>()],
    ['wanted', unchecked<readonly number[]>()],
  ],
  result: returns<Uint8Array>(),
})

/** Like `entityProbe`, for sharded keys. */
export const KEYS_PROBE = defineBuiltin({
  name: 'keysProbe',
  needs: 'membership',
  args: [['probe', unchecked<CycleProbe>()]],
})

/** A child that owns keys asks its root when it starts. Returns the hashes of the advert `formerOwners`. */
export const KEYS_FORMER_OWNERS = defineBuiltin({
  name: 'keysFormerOwners',
  // A placed actor has another tree key than its root.
  needs: 'membership',
  args: [],
  result: returns<readonly number[]>(),
  whileStopping: 'everyone',
})

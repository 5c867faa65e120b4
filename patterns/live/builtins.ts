import * as option from '../../node/input/option-types.ts'
import { defineBuiltin, orElse, returns, rightTo, unchecked } from '../../rpc/functions/define-builtin.ts'
import { readEncoded, readKey, readName } from './entries.ts'

/**
 * Streams `{ added, removed, seen, witnesses }`: first all rows, then the changes; see [Live state](#live-state).
 * `role` is `presence`, `keeper` or `mirror`. A mirror sends a `greeting`.
 *
 * @needs `subscribe` of that name, and membership
 */
export const LIVE_FEED = defineBuiltin({
  name: 'liveFeed',
  kind: 'stream',
  needs: ([name]) => [rightTo('subscribe', name), 'membership'],
  args: [
    ['name', readName],
    ['role', option.oneOf(['presence', 'keeper', 'mirror'])],
    ['greeting?', unchecked<unknown>()],
  ],
  result: returns<unknown>(),
})

/**
 * A keeper sets a key to an encoded value, or deletes it if there is none. Returns `[writer, counter]` once the write is
 * safe, or null if the keeper is stopping and has written nothing.
 *
 * @needs `publish` of that name, and membership
 */
export const MAP_WRITE = defineBuiltin({
  name: 'mapWrite',
  needs: ([name]) => [rightTo('publish', name), 'membership'],
  args: [
    ['name', readName],
    ['key', readKey],
    ['value?', orElse(readEncoded)],
  ],
  result: returns<readonly [writer: string, counter: number] | null>(),
})

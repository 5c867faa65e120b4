import { defineBuiltin, returns, unchecked } from '../../rpc/functions/define-builtin.ts'
import type { DiscoverySnapshot, SnapshotOptions } from './snapshot.ts'

/** Returns a `DiscoverySnapshot`. `options` is `{ limit?, after? }`. */
export const LOOK = defineBuiltin({
  name: 'look',
  needs: 'membership or see',
  args: [['options?', unchecked<SnapshotOptions>()]],
  result: returns<DiscoverySnapshot>(),
})

/** Makes a root's machine the only elector. It returns before the election. */
export const RESET_ARBITER = defineBuiltin({
  name: 'resetArbiter',
  needs: 'end',
  args: [],
  result: returns<void>(),
})

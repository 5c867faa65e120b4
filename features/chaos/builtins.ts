import * as option from '../../node/input/option-types.ts'
import { readReason } from '../../nursery/runtime/requester.ts'
import { defineBuiltin, returns, unchecked } from '../../rpc/functions/define-builtin.ts'
import { FAULT_KINDS, MAX_FAULT_MS } from './fault.ts'

const duration = option.milliseconds(0, MAX_FAULT_MS)
const peerId = option.string(128)

/** Whether the actor's root allows chaos. If not, `chaosFault` and `chaosLinks` fail with `CHAOS_NOT_ALLOWED`. */
export const CHAOS_STATUS = defineBuiltin({ name: 'chaosStatus', needs: 'chaos', args: [], result: returns<boolean>() })

/**
 * Records a fault on the actor itself, or the kill of its local child, and carries out a kill or freeze. Returns `true` if
 * the caller must go on to send `chaosLinks` to the roots.
 */
export const CHAOS_FAULT = defineBuiltin({
  name: 'chaosFault',
  needs: 'chaos',
  args: [
    ['kind', option.oneOf(FAULT_KINDS)],
    ['target', peerId],
    ['forMs', duration],
    ['why?', readReason],
    ['as?', unchecked<string>()],
  ],
  result: returns<boolean>(),
})

/**
 * Holds back input on connections between `target` and the other actors of `roots`. A root passes it to its descendants
 * with `until`, on the machine's monotonic clock.
 */
export const CHAOS_LINKS = defineBuiltin({
  name: 'chaosLinks',
  needs: 'chaos',
  args: [
    ['kind', option.oneOf(['freeze', 'partition', 'delay'])],
    ['target', peerId],
    ['roots', unchecked<readonly string[]>()],
    ['delayMs', duration],
    ['forMs', duration],
    ['until?', (until) => (typeof until === 'number' ? until : undefined)],
  ],
})

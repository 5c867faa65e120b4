// Any member may call these, because a placement's id is known only to its hosting root and its owner.
import { defineBuiltin, returns, unchecked } from '../../rpc/functions/define-builtin.ts'

/** From a hosting root to the root of a silent owner. False if the owner has disowned that placement. */
export const VOUCH = defineBuiltin({
  name: 'vouch',
  needs: 'membership',
  args: [['placement', unchecked<string>()]],
  result: returns<boolean>(),
})

/** From an owner to its root. Returns the milliseconds since the root last vouched to that hosting root, or null. */
export const DISOWN = defineBuiltin({
  name: 'disown',
  needs: 'membership',
  args: [
    ['placement', unchecked<string>()],
    ['host', unchecked<string>()],
  ],
  result: returns<number | null>(),
})

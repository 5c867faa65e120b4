import * as option from '../../node/input/option-types.ts'
import { defineBuiltin, returns } from '../../rpc/functions/define-builtin.ts'

/** Returns the paths of the entities that the running call of an entity is calling. It serves to find call cycles. */
export const ENTITY_WAITS = defineBuiltin({
  name: 'entityWaits',
  needs: 'membership',
  args: [['path', option.string()]],
  result: returns<string[]>(),
})

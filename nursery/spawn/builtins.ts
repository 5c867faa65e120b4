import { defineBuiltin, returns, unchecked } from '../../rpc/functions/define-builtin.ts'

/**
 * From the owner or else the parent, once, to an actor that booted with `hasSetup` and without groups. Runs the function,
 * joins the groups, and starts the calls that have waited. Returns the actor's groups.
 */
export const SET_UP = defineBuiltin({
  name: 'setUp',
  needs: 'own tree',
  args: [
    ['function', (id) => String(id)],
    ['groups', unchecked<readonly string[]>()],
    ['...args', unchecked<readonly unknown[]>()],
  ],
  result: returns<readonly string[]>(),
})

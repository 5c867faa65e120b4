import { userType } from '../../rpc/access/users.ts'
import { defineBuiltin, returns } from '../../rpc/functions/define-builtin.ts'

/** Disconnects a user's pages from this actor, and returns their number. */
export const END_SESSIONS = defineBuiltin({
  name: 'endSessions',
  needs: 'end',
  args: [['user', userType]],
  result: returns<number>(),
  isUnlimited: true,
  whileStopping: 'everyone',
})

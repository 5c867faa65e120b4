import { hostname, userInfo } from 'node:os'

/** In characters, so that the name fits the byte limit of actor names. */
const MAX_OWN_NAME = 64

/** Returns `user@host`, which identifies the operator in events and logs. */
export function operatorName(): string {
  let user = 'somebody'
  try {
    user = userInfo().username
  } catch {
    // A container's user may have no name.
  }
  return `${user}@${hostname()}`.slice(0, MAX_OWN_NAME)
}

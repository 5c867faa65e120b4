import { hostname, userInfo } from 'node:os'

/** Characters of the name of who acts by hand: no more bytes than an actor's name has. */
const MAX_OWN_NAME = 64

/** Who acts by hand, as others are told: the user and the machine. */
export function ownName(): string {
  let user = 'somebody'
  try {
    user = userInfo().username
  } catch {
    // a container may have no name for its user
  }
  return `${user}@${hostname()}`.slice(0, MAX_OWN_NAME)
}

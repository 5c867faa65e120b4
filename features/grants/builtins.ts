import * as option from '../../node/input/option-types.ts'
import { readReason } from '../../nursery/runtime/requester.ts'
import { defineBuiltin, returns, unchecked } from '../../rpc/functions/define-builtin.ts'
import type { GrantInfo } from './grant-info.ts'
import type { RevokedGrant } from './grant-state.ts'

/** `kind` is `grant`, which has a `holder`, or `revocation`. Returns whether it was taken. */
export const GRANT_OFFER = defineBuiltin({
  name: 'grantOffer',
  // Grants and revocations are signed, so anyone may carry them.
  needs: 'membership',
  args: [
    ['kind', unchecked<'grant' | 'revocation'>()],
    ['bytes', unchecked<Uint8Array>()],
    ['holder?', unchecked<string>()],
  ],
  result: returns<boolean>(),
})

/** Returns the stored revocations of that machine's grants, except those whose ids are `known`. */
export const GRANT_REVOCATIONS = defineBuiltin({
  name: 'grantRevocations',
  needs: 'membership',
  args: [
    ['issuer?', unchecked<string>()],
    ['known?', unchecked<readonly string[]>()],
  ],
  result: returns<Uint8Array[]>(),
})

/** From the parent or owner only: the tree's revocations as `[id, why, expires][]`, and its held grants or null. */
export const GRANT_UPDATE = defineBuiltin({
  name: 'grantUpdate',
  // The owner may be on another host.
  needs: 'membership',
  args: [
    ['revoked', unchecked<readonly RevokedGrant[]>()],
    ['held', unchecked<readonly Uint8Array[] | null>()],
  ],
})

/** Returns `GrantInfo[]`: the grants that the root's machine has issued for it, and its guests' invitations. */
export const GRANT_LIST = defineBuiltin({ name: 'grantList', needs: 'see', args: [], result: returns<GrantInfo[]>() })

/**
 * Revokes a guest's invitation. Returns what it revoked, as `GrantInfo[]`.
 *
 * @needs membership and `end`
 */
export const GRANT_REVOKE_GUEST = defineBuiltin({
  name: 'grantRevokeGuest',
  needs: () => ['membership', 'end'],
  args: [
    ['id', option.string(128)],
    ['why?', readReason],
    ['as?', unchecked<string>()],
  ],
  result: returns<GrantInfo[]>(),
})

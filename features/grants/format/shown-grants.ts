import { sameName } from '../../../node/input/names.ts'
import { parseRights } from '../../../rpc/access/rights.ts'
import type { Authority } from '../grant-state.ts'
import { type Chain, LATEST_EXPIRY, parseChain, signLink, verifyChain } from './chain.ts'
import { type Signer, unlessBad } from './signed.ts'

/**
 * The number and size of the grants that a caller presents. Live ones come first.
 * @limit Internal, with MAX_SHOWN_BYTES
 */
export const MAX_SHOWN_GRANTS = 256
const MAX_SHOWN_BYTES = 512 * 1024

/** Returns the shown grants that are genuine, bound to this peer and meant for this tree. They may have ended. */
export function verifyShown(shown: unknown, peer: string, mesh: string, authorities: readonly Authority[]): Chain[] {
  const isForHere = ({ issuer, at }: Chain): boolean =>
    authorities.some(({ key, name }) => key === issuer && (at === null || sameName(at, name)))
  return (Array.isArray(shown) ? shown.slice(0, MAX_SHOWN_GRANTS) : [])
    .flatMap((bytes) => unlessBad(() => parseChain(bytes)))
    .filter((chain) => chain.to === peer && isForHere(chain))
    .flatMap((chain) => unlessBad(() => verifyChain(chain, mesh)))
}

/** Keeps the first grants that fit the limits. */
export function fitShown(grants: readonly Uint8Array[]): Uint8Array[] {
  let left = MAX_SHOWN_BYTES
  const fitting: Uint8Array[] = []
  for (const grant of grants.slice(0, MAX_SHOWN_GRANTS)) {
    left -= grant.length
    if (left < 0) break
    fitting.push(grant)
  }
  return fitting
}

/** Gives rights to a process that has the key itself. The link ends with that process's identity. */
export function selfGrant(key: Signer, mesh: string, to: string, can = 'all'): Uint8Array {
  return signLink(key, { mesh, to, at: null, can: parseRights(can), expires: LATEST_EXPIRY })
}

import { type Chain, MAX_GRANT_BYTES, readChain } from './chain.ts'
import { badGrant, checkSignature, readSigned, type Signer, writeSigned } from './signed.ts'

/** Characters of a revocation's reason. @limit Option */
export const MAX_REVOKE_REASON = 256

const DOMAIN = 'greenroom/revocation'

/** Ends a grant and all that were passed on from it. It carries the grant, so that anyone can verify it. */
export interface Revocation {
  readonly chain: Chain
  readonly by: string
  readonly why: string
  readonly bytes: Uint8Array
}

export function signRevocation(signer: Signer, chain: Chain, why: string): Uint8Array {
  return Buffer.concat([writeSigned(DOMAIN, [chain.id, signer.peerId, why], signer), chain.bytes])
}

/** Verifies that a signer of the grant has revoked it. @throws GreenroomError `BAD_GRANT` */
export function readRevocation(bytes: unknown, mesh: string): Revocation {
  if (!(bytes instanceof Uint8Array) || bytes.length > 2 * MAX_GRANT_BYTES) throw badGrant('its revocation is damaged')
  const signed = readSigned(DOMAIN, bytes)
  const chain = readChain(bytes.subarray(signed.bytes.length), mesh)
  const [id, signer, why] = signed.fields
  const by = chain.links.find((link) => link.by === signer)?.by
  if (id !== chain.id || by === undefined || typeof why !== 'string' || why.length > MAX_REVOKE_REASON)
    throw badGrant('only one of its signers can revoke it')
  checkSignature(signed, by)
  return { chain, by, why, bytes: new Uint8Array(bytes) }
}

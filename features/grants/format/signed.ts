import { isSignedBy, SIGNATURE_BYTES, signBytes } from '../../../discovery/records/signing.ts'
import { GreenroomError } from '../../../node/errors/errors.ts'
import * as v from '../../../node/input/shapes.ts'
import type { Identity } from '../../../node/network/security/identity.ts'

export type Signer = Pick<Identity, 'peerId' | 'privateKey'>

const VERSION = 1
const anyList = v.matching<unknown[]>('a list', Array.isArray)

/** A signed JSON array, whose signature has not been checked. */
export interface Signed {
  /** The fields after the domain and version. */
  readonly fields: readonly unknown[]
  readonly body: Uint8Array
  readonly signature: Uint8Array
  /** Length, body and signature. */
  readonly bytes: Uint8Array
}

export function writeSigned(domain: string, fields: readonly unknown[], { privateKey }: Signer): Uint8Array {
  const body = Buffer.from(JSON.stringify([domain, VERSION, ...fields]))
  const length = Buffer.alloc(4)
  length.writeUInt32BE(body.length)
  return Buffer.concat([length, body, signBytes(body, privateKey)])
}

/** Reads the record at the start of untrusted bytes. @throws GreenroomError `BAD_GRANT` */
export function readSigned(domain: string, source: Uint8Array): Signed {
  const all = Buffer.from(source.buffer, source.byteOffset, source.length)
  const end = all.length < 4 ? Infinity : 4 + all.readUInt32BE()
  if (end + SIGNATURE_BYTES > all.length) throw badGrant('it is cut short')
  const [body, bytes] = [all.subarray(4, end), all.subarray(0, end + SIGNATURE_BYTES)]
  const [found, version, ...fields] = v.tryReadJson(anyList, body.toString()) ?? []
  if (found !== domain) throw badGrant('it is damaged')
  if (version !== VERSION) throw badGrant('it has a newer format; upgrade greenroom on this machine')
  return { fields, body, signature: bytes.subarray(end), bytes }
}

/** @throws GreenroomError `BAD_GRANT` */
export function checkSignature({ body, signature }: Signed, by: string): void {
  if (!isSignedBy(by, body, signature)) throw badGrant('a signature is wrong')
}

export function badGrant(why: string): GreenroomError {
  return new GreenroomError('BAD_GRANT', `the grant cannot be used: ${why}`)
}

/** Returns a list of the result, or an empty one for a bad grant. */
export function unlessBad<T>(read: () => T): T[] {
  try {
    return [read()]
  } catch (error) {
    if (error instanceof GreenroomError && error.code === 'BAD_GRANT') return []
    throw error
  }
}

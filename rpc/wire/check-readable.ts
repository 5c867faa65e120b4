import { GreenroomError, showActor } from '../../node/errors/errors.ts'
import { encodeInPlace } from '../codec/codec.ts'
import { showsTemporal } from '../codec/temporal.ts'
import { Encoded } from '../codec/value-writer.ts'
import type { FrameStream } from './frame-stream.ts'

/** @param value transferable or `Encoded` @throws GreenroomError `RELEASE_TOO_OLD` if the peer cannot read it */
export function checkReadable(receiver: Pick<FrameStream, 'olderPeer'>, value: unknown): void {
  const peer = typeof value === 'object' ? receiver.olderPeer : undefined
  if (peer === undefined) return
  const { buffer, byteOffset, byteLength } = value instanceof Encoded ? value.bytes : encodeInPlace(value)
  if (!showsTemporal(Buffer.from(buffer, byteOffset, byteLength).toString('latin1'))) return
  throw new GreenroomError(
    'RELEASE_TOO_OLD',
    `${showActor(peer)} has a greenroom that cannot read Temporal values: upgrade it, or send String(value)`,
  )
}

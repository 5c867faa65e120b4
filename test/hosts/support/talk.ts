import { Neighbours } from '../../../discovery/shell/neighbours.ts'
import { encode } from '../../../rpc/codec/codec.ts'

/** Bytes of frame, yamux and Noise overhead per message: 4 + 12 + 18. The simulator counts the same. */
const FRAMING = 34

/** Discovery traffic sent by this process. */
export interface Talk {
  readonly messages: number
  readonly bytes: number
}

type Send = (this: Neighbours, peer: string, message: unknown) => void

let messages = 0
let bytes = 0

/** Starts counting discovery messages, without changing them. */
export function countTalk(): void {
  const plain = Object.getOwnPropertyDescriptor(Neighbours.prototype, 'send')?.value as Send
  Neighbours.prototype.send = function send(this: Neighbours, peer: string, message: unknown): void {
    messages++
    bytes += encode(message).length + FRAMING
    plain.call(this, peer, message)
  }
}

export function talkSoFar(): Talk {
  return { messages, bytes }
}

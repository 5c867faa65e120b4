import type { Digest } from '../registry/fact.ts'

/** SWIM's ping, with the sender's digest. */
export interface Probe {
  readonly type: 'probe'
  readonly seq: number
  readonly digest: Digest
}

/** SWIM's ack, to a `probe` or a `probeRequest`. `seq` is the request's. */
export interface Ack {
  readonly type: 'ack'
  readonly seq: number
  readonly digest: Digest
}

/** SWIM's ping-req: asks the receiver to probe `target`. */
export interface ProbeRequest {
  readonly type: 'probeRequest'
  readonly seq: number
  readonly target: string
}

/** Lifeguard's nack: the target of a `probeRequest` did not answer. */
export interface Nack {
  readonly type: 'nack'
  readonly seq: number
}

export type ProbeMessage = Probe | Ack | ProbeRequest | Nack

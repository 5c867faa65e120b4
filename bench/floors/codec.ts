import { Packr, Unpackr } from 'msgpackr'

// Repeats the options of rpc/codec/codec.ts, so that changes to greenroom's codec do not move the floor.
const packr = new Packr({ moreTypes: true, useToJSON: false })
const unpackr = new Unpackr({ structuredClone: false, mapsAsObjects: false, copyBuffers: true })

export function encode(value: unknown): Uint8Array {
  return packr.pack(value)
}

export function decode(bytes: Uint8Array): unknown {
  return unpackr.unpack(bytes)
}

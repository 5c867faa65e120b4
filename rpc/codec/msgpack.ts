import type * as Msgpackr from 'msgpackr'
// @ts-expect-error This build of msgpackr ships no types. Its API is that of the main build.
import build from 'msgpackr/index-no-eval'

// msgpackr keeps extensions in one table for each build. Using a build other than the main one keeps the embedding
// program's extensions out. This build also compiles no code from a peer's keys, and loads no native addon.
export const { Packr, Unpackr } = build as typeof Msgpackr

/** msgpackr takes the tokens from here to 0x7f for the ids of key sets, so they are not integers. */
export const FIRST_RECORD = 0x40

/** The msgpack extension types that greenroom writes. All but `error` and `graph` are built into msgpackr. */
export const EXTENSION = {
  undefined: 0,
  bigint: 0x42,
  error: 0x45,
  graph: 0x67,
  record: 0x72,
  set: 0x73,
  typedArray: 0x74,
  regExp: 0x78,
  date: 0xff,
} as const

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

/** In the typed array extension, these follow the indices of `TYPED_ARRAYS`. */
export const ARRAY_BUFFER = 16
export const DATA_VIEW = 17

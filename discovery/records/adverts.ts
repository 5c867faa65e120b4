import * as v from '../../node/input/shapes.ts'

/** Bytes of one advert that a reader accepts. */
const MAX_ADVERT_BYTES = 1_024

/** What a root says in its record, so that only the roots that it concerns have to call it. */
export interface Adverts {
  /** The hashes of the topics that its tree has published, four bytes each. `true` stands for any topic. */
  readonly publishes: Uint8Array | true
  /** A digest of the revocations that its machine stores, if there are any. */
  readonly revocations?: Uint8Array | undefined
}

export const NO_ADVERTS: Adverts = { publishes: new Uint8Array() }

const isPublishes = (value: unknown): boolean =>
  value === true || (value instanceof Uint8Array && value.length <= MAX_ADVERT_BYTES && value.length % 4 === 0)

/** The keys of a record that hold adverts. A root without `publishes` is treated like one of a release before 0.4.0. */
export const ADVERT_SHAPES = {
  publishes: v.lenient(v.matching<Uint8Array | true>('hashes of topics', isPublishes)),
  revocations: v.lenient(v.bytes(1, MAX_ADVERT_BYTES)),
}

/** The entries for a record's list of keys. */
export function advertEntries({ publishes, revocations }: Adverts): [key: string, value: unknown][] {
  const entries: [string, unknown][] = [['publishes', publishes === true ? true : Buffer.from(publishes)]]
  if (revocations !== undefined) entries.push(['revocations', Buffer.from(revocations)])
  return entries
}

/** What a root says in its record, so that only the roots that it concerns have to call it. */
export interface Adverts {
  /** The hashes of the topics that its tree has published, four bytes each. `true` stands for any topic. */
  readonly publishes: Uint8Array | true
  /** A digest of the revocations that its machine stores, if there are any. */
  readonly revocations?: Uint8Array | undefined
}

export const NO_ADVERTS: Adverts = { publishes: new Uint8Array() }

/** The entries for a record's list of keys. */
export function advertEntries({ publishes, revocations }: Adverts): [key: string, value: unknown][] {
  const entries: [string, unknown][] = [['publishes', publishes === true ? true : Buffer.from(publishes)]]
  if (revocations !== undefined) entries.push(['revocations', Buffer.from(revocations)])
  return entries
}

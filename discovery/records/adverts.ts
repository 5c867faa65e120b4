/** What a root says in its record, so that only the roots that it concerns have to call it. */
export interface Adverts {
  /** The hashes of the topics that its tree has published, four bytes each. `true` stands for any topic. */
  readonly publishes: Uint8Array | true
  /** The topics that it subscribes to and of which a publisher neither answers it nor is busy, in the same form. */
  readonly awaits?: Uint8Array | true | undefined
  /** A digest of the revocations that its machine stores, if there are any. */
  readonly revocations?: Uint8Array | undefined
  /**
   * `resident` for a root that is preferred as a relay, `off` for one that neither relays nor is relayed, and `on` for
   * the others. A record that has no room leaves it out.
   */
  readonly relay?: 'resident' | 'on' | 'off' | undefined
  /** The id of the secret in its `GREENROOM_SECRET_FILE`. A record that has no room leaves it out. */
  readonly mount?: string | undefined
  /** The hashes of the sharded kinds of which an owner has gone. A record that has no room leaves it out. */
  readonly formerOwners?: readonly number[] | undefined
}

export const NO_ADVERTS: Adverts = { publishes: new Uint8Array() }

/** The entries for a record's list of keys. */
export function advertEntries({
  publishes,
  awaits,
  revocations,
  relay,
  mount,
  formerOwners,
}: Adverts): [key: string, value: unknown][] {
  const entries: [string, unknown][] = [['publishes', publishes === true ? true : Buffer.from(publishes)]]
  if (awaits !== undefined) entries.push(['awaits', awaits === true ? true : Buffer.from(awaits)])
  if (revocations !== undefined) entries.push(['revocations', Buffer.from(revocations)])
  if (relay !== undefined) entries.push(['relay', relay])
  if (mount !== undefined) entries.push(['mount', mount])
  if (formerOwners !== undefined) entries.push(['formerOwners', formerOwners])
  return entries
}

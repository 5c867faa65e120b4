/** Which roots have confirmed a ban or a new secret. They pass the change on to the other roots. */
export interface Confirmations {
  /** Names of the connected roots that confirmed the change. If there are none, it is only stored on this machine. */
  readonly confirmed: readonly string[]
  /**
   * Names of the roots that may not have the change: they did not answer in time, refused it, are out of reach, or were declared
   * dead in the last day and may only be cut off. A root whose name is unknown is listed by its peer id, and a dead one
   * that shares a live root's name also has the end of its id.
   */
  readonly unconfirmed: readonly string[]
  /** @deprecated Use {@link confirmed}. */
  readonly told: readonly string[]
  /** @deprecated Use {@link unconfirmed}. */
  readonly untold: readonly string[]
}

/** The deprecated fields are plain copies, so they also survive JSON and calls. */
export function confirmations(confirmed: readonly string[], unconfirmed: readonly string[]): Confirmations {
  return { confirmed, unconfirmed, told: confirmed, untold: unconfirmed }
}

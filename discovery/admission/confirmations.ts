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
}

/** The result of `rotateSecret`. */
export interface RotateResult extends Confirmations {
  /** How often the secret of this mesh has changed. */
  readonly epoch: number
  /** When this root stops accepting the old secret, in milliseconds since the epoch. */
  readonly until: number
}

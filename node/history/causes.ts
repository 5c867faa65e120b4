const MAX_CAUSE_LENGTH = 128

/** Kept beside errors and events, so that users and peers see no extra property. */
const causes = new WeakMap<object, string | object>()

/**
 * Notes what led to a cancellation or an error, for the history. Returns `effect`.
 *
 * @param cause an error, a cancellation, an `act` event, an entry id, or the peer id of a lost actor
 */
export function because<T extends object>(effect: T, cause: string | object | undefined): T {
  if (cause !== undefined) causes.set(effect, cause)
  return effect
}

/** Makes a thrown value usable as a cause. A thrown string must not pass for an id. */
export function asCause(thrown: unknown): object {
  return typeof thrown === 'object' && thrown !== null ? thrown : { toString: () => String(thrown) }
}

export function notedCause(effect: object): string | object | undefined {
  return causes.get(effect)
}

/** Reads the optional cause in a peer's frame. */
export function readCause(value: unknown): string | undefined {
  return typeof value === 'string' && value.length <= MAX_CAUSE_LENGTH ? value : undefined
}

/** A page's watch of one key. */
export interface KeyWatch {
  readonly kind: string
  /** `$watch` or `$presence`. */
  readonly name: string
  readonly key: string
  readonly onValue: (value: unknown) => void
  /** Changes may be missed until the next value. */
  readonly onInterrupted?: () => void
}

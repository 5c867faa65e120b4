/** A page has no way to read its call counters, so it keeps none. Only lanes use these members. */
export class Stats {
  readonly made = { begin: (): void => {} }

  now(): { readonly at: number } {
    return { at: 0 }
  }

  madeEnded(): void {}
}

/** From the bench to a root: start an actor of this name. */
export interface RootTask {
  readonly start: string
}

/** From a root to the benchmark. Times come from {@link monotonic}. */
export type RootMessage =
  | { readonly type: 'ready'; readonly id: string }
  | { readonly type: 'started'; readonly id: string; readonly pid: number; readonly at: number }
  /** An actor entered or left the root's registry. */
  | { readonly type: 'up' | 'down'; readonly id: string; readonly at: number }
  /** The root's current arbiter, or an empty id if it has none. */
  | { readonly type: 'arbiter'; readonly id: string; readonly at: number }

/** Milliseconds of the machine's monotonic clock, which all its processes share. */
export function monotonic(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

/** The shortest time between two warnings of one kind that pages can cause. @limit Pages */
const PAGE_WARNING_MS = 5_000

const warned = new WeakMap<object, { readonly at: number; skipped: number }>()

/** Logs a warning that strangers can cause at any rate. @param source what the similar warnings have in common */
export function warnRarely(source: object, log: { warn(message: string): void }, message: string): void {
  const last = warned.get(source) ?? { at: -Infinity, skipped: 0 }
  if (performance.now() - last.at < PAGE_WARNING_MS) {
    last.skipped += 1
    return
  }
  warned.set(source, { at: performance.now(), skipped: 0 })
  log.warn(last.skipped === 0 ? message : `${message} (${last.skipped} similar warnings were left out)`)
}

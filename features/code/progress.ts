import { showBytes } from '../../node/actor/show-bytes.ts'

/** Milliseconds before an upload first reports its progress, and between reports. @limit Internal */
const PROGRESS_MS = 1_000

/** Makes an `onProgress` for `upload`. A short upload reports nothing. */
export function progressOf(
  host: string,
  report: (line: string) => void,
): (progress: { readonly bytes: number; readonly totalBytes: number }) => void {
  let reportedAt: number | undefined
  let reportedShare = -1
  return ({ bytes, totalBytes }) => {
    const now = performance.now()
    const share = Math.floor((100 * bytes) / totalBytes)
    reportedAt ??= now
    if (now - reportedAt < PROGRESS_MS || share === reportedShare || bytes >= totalBytes) return
    ;[reportedAt, reportedShare] = [now, share]
    report(`shipping to ${host}: ${share}% of ${showBytes(totalBytes)}`)
  }
}

import { showBytes } from '../../node/actor/show-bytes.ts'
import { type CodeVersion, shortVersion } from './format/manifest.ts'
import type { Uploaded } from './transfer/upload.ts'

/** Milliseconds before an upload first reports its progress, and between reports. @limit Internal */
const PROGRESS_MS = 1_000
/** Data files that the log names for one upload. @limit Internal */
const MAX_NAMED_FILES = 20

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
    reportedAt = now
    reportedShare = share
    report(`shipping to ${host}: ${share}% of ${showBytes(totalBytes)}`)
  }
}

/** Sums up an upload. It names the data files, so that one that should stay at home is noticed. */
export function showUpload(
  host: string,
  { version, files, bytes, sentBytes }: Uploaded<CodeVersion & { readonly dataFiles: readonly string[] }>,
): string {
  return `shipped version ${shortVersion(version.id)} to ${host}: ${files} file${files === 1 ? '' : 's'}, ${showBytes(bytes)}, sent as ${showBytes(sentBytes)}${showDataFiles(version.dataFiles)}`
}

function showDataFiles(files: readonly string[]): string {
  if (files.length === 0) return ''
  const more = files.length > MAX_NAMED_FILES ? ` and ${files.length - MAX_NAMED_FILES} more` : ''
  return `; besides code, the version has ${files.slice(0, MAX_NAMED_FILES).join(', ')}${more}`
}

import { visible } from '../../node/actor/safe-text.ts'
import { showBytes } from '../../node/actor/show-bytes.ts'
import { type CodeVersion, shortVersion } from './format/manifest.ts'
import type { LeftOut } from './scan/left-out.ts'
import type { ProjectVersion } from './scan/project.ts'
import type { Uploaded } from './transfer/upload.ts'

/** Milliseconds before an upload first reports its progress, and between reports. @limit Internal */
const PROGRESS_MS = 1_000
/** Data files that the log names for one upload. @limit Internal */
const MAX_NAMED_FILES = 20
/** Paths that one note on what stays behind names. @limit Internal */
const MAX_NAMED_LEFT_OUT = 8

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

/** Notes on what stays behind and may be missed, and on what is sent although git ignores it. */
export function showLeftOut({ leftOut, buildOutput, manifests }: ProjectVersion): string[] {
  const pathsOf = (reason: LeftOut['why']): string[] =>
    leftOut.filter(({ why }) => why === reason).map(({ path }) => path)
  const unimported = pathsOf('not imported')
  // Nobody expects a folder's development packages on a host.
  const peers = manifests.at(-1)!.manifest.isFolder ? [] : pathsOf('development')
  const addPackage = "To send one, add 'node_modules/<name>' to greenroom.include"
  return [
    ...note('sent although git ignores them, because the start needs them', buildOutput),
    ...note('not sent, because git ignores them', pathsOf('ignored'), 'To send one, add it to greenroom.include'),
    ...note('not sent, because they may hold secrets', pathsOf('secret')),
    ...note(
      'not sent, although a new URL() names them',
      unimported.filter((path) => packageNamesIn([path]).length === 0),
      'To send one, add it to greenroom.include',
    ),
    ...note('dependencies that are not sent, because nothing imports them', packageNamesIn(unimported), addPackage),
    ...note('optional peers that are not sent, because they are devDependencies', packageNamesIn(peers), addPackage),
  ]
}

function note(title: string, names: readonly string[], cure?: string): string[] {
  if (names.length === 0) return []
  const text = visible(`${title}: ${showSome(names, MAX_NAMED_LEFT_OUT)}`)
  return [cure === undefined ? text : `${text}. ${cure}`]
}

function packageNamesIn(paths: readonly string[]): string[] {
  return [...new Set(paths.flatMap((path) => /(?:^|\/)node_modules\/((?:@[^/]+\/)?[^/]+)$/.exec(path)?.[1] ?? []))]
}

function showDataFiles(files: readonly string[]): string {
  return files.length === 0 ? '' : `; besides code, the version has ${showSome(files, MAX_NAMED_FILES)}`
}

function showSome(names: readonly string[], most: number): string {
  const more = names.length > most ? ` and ${names.length - most} more` : ''
  return names.slice(0, most).join(', ') + more
}

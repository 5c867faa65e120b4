import { posix } from 'node:path'
import type { Shipped } from '../../features/code/shipped.ts'
import { userPaths } from '../../features/code/user-paths.ts'
import type { Release, Variables } from '../records/deployment.ts'
import { hiddenVariables, valueHider } from './hidden-variables.ts'

/** Node's words for a missing file or package. A program's output has no codes. */
const MISSING = /(?:ENOENT: [^']{0,80}|Cannot find (?:module|package) )'([^']+)'/
const STAYED_BEHIND = 'stayed behind in the deploy'

/**
 * Returns a function that edits what a release prints or throws. It hides the variables' values. For a folder it also
 * shows the project's paths and explains a missing file, which a deployed file's actor does by itself.
 */
export function outputFilter(release: Release, variables: Variables, shipped: Shipped): (text: string) => string {
  const hide = valueHider(hiddenVariables(release, variables))
  if (release.start === undefined) return hide
  const showPaths = userPaths(shipped)
  return (text) => hide(showPaths(text + explainMissing(text, release, shipped.copy!)))
}

/** Text to append to an error about something that the project has, but that was not sent. */
function explainMissing(text: string, { leftOut = [], root = '' }: Release, copy: string): string {
  const missing = MISSING.exec(text)?.[1]
  if (missing === undefined || text.includes(STAYED_BEHIND)) return ''
  const candidates = missing.startsWith(copy)
    ? [missing.slice(copy.length + 1).replaceAll('\\', '/')]
    : [posix.join(root, missing), posix.join(root, 'node_modules', missing), posix.join('node_modules', missing)]
  const found = leftOut.find(({ path }) => candidates.some((one) => `${one}/`.startsWith(`${path}/`)))
  return found === undefined ? '' : ` (${found.path} ${STAYED_BEHIND}${reasonFor(found.path, found.why)})`
}

function reasonFor(path: string, why: string): string {
  if (why === 'secret' && path.includes('.env'))
    return " as a secret: load it only if it exists, because the deployment's variables take its place"
  if (why === 'ignored') return ', because git ignores it: add it to greenroom.include, or for data use --persist'
  if (why === 'secret') return ' as a secret: if the program needs the file itself, name it in greenroom.include'
  if (why === 'development') return ' as a development package: move it to dependencies'
  if (why === 'not imported') return `, because the build does not name it: add ${path} to greenroom.include`
  return why === 'excluded' ? ", because a '!' pattern in greenroom.include matches it" : ''
}

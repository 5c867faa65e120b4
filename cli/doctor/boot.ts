import { chooseBoot } from '../../nursery/process/child-entry.ts'
import { type Finding, note, ok } from './finding.ts'

/** Says whether child actors and the command load the boot bundle or the installed modules. */
export async function judgeBoot(): Promise<Finding> {
  const { reason } = await chooseBoot()
  if (reason === undefined) return ok('boot', 'actors load the bundle, which has the installed version of each package')
  return note(
    'boot',
    `actors load the installed modules, because ${reason}`,
    "this is safe, but actors start more slowly; a greenroom packed after 'npm update' has a current bundle",
  )
}

import { posix, relative, sep } from 'node:path'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { isWithin } from '../../features/code/copies/copy-spec.ts'
import type { ProjectVersion } from '../../features/code/scan/project.ts'
import type { StartPlan } from '../start/start-script.ts'

/**
 * Checks the folders of `--assets` against what is sent. Returns notes for the user.
 *
 * @throws InvalidArgument for a folder that holds server code, whose old files would become public, or that holds nothing
 */
export function checkAssets(
  folders: readonly string[],
  root: string,
  plan: StartPlan,
  version: ProjectVersion,
): string[] {
  const inVersion = (path: string): string => relative(version.folder, path).replaceAll(sep, '/')
  const sent = version.manifests.at(-1)!.manifest.files.map(({ path }) => path)
  return folders.flatMap((folder) => {
    const place = [posix.join(inVersion(root), folder)]
    const files = sent.filter((path) => isWithin(path, place))
    const holdsEntry = plan.entry !== undefined && isWithin(inVersion(plan.entry), place)
    if (holdsEntry || files.some((path) => posix.basename(path) === 'package.json'))
      throw new InvalidArgument(`--assets ${folder} holds the server too: give the folder of the pages' hashed files`)
    if (files.length > 0) return []
    const lack = `--assets ${folder} has no file that is sent`
    if (plan.before === undefined)
      throw new InvalidArgument(`${lack}: build first, correct the path, or give --no-assets`)
    return [`${lack}, and hosts do not keep files that the start script builds: build before you deploy`]
  })
}

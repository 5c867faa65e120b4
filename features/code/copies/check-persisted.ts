import { visible } from '../../../node/actor/safe-text.ts'
import { GreenroomError } from '../../../node/errors/errors.ts'
import { isWithin } from './copy-spec.ts'
import { type Copy, linkPaths } from './copy.ts'

const CODE = /\.[cm]?[jt]sx?$|(?:^|\/)package\.json$/

/** @throws GreenroomError `DEPLOY_FAILED` if a link to the data cannot take the place of a persisted path */
export function checkPersisted(copy: Copy): void {
  for (const path of copy.persisted) {
    const fault = faultOf(copy, path)
    if (fault !== undefined)
      throw new GreenroomError('DEPLOY_FAILED', visible(`'${copy.toRoot(path)}' cannot be persisted, because ${fault}`))
  }
}

function faultOf(copy: Copy, path: string): string | undefined {
  const files = [...copy.shipped.keys()]
  // Moved code would not find its imports either, not even that of the running release.
  const code = files.find((file) => isWithin(file, [path]) && CODE.test(file))
  if (code !== undefined)
    return `no deploy would update '${copy.toRoot(code)}': give --persist a folder or file that holds only data`

  const fileAbove = files.find((file) => path.startsWith(`${file}/`))
  if (fileAbove !== undefined) return `'${copy.toRoot(fileAbove)}' is a file: give --persist the real path`

  // A link between the two trees is a folder in the copy.
  const links = copy.trees.flatMap((tree) => linkPaths(copy.place, tree))
  const link = links.find((one) => isWithin(path, [one]) && !files.some((file) => isWithin(file, [one])))
  return link === undefined ? undefined : `'${copy.toRoot(link)}' is a link: give --persist the real path`
}

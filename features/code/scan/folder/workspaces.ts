import { basename, dirname } from 'node:path'
import { pnpmPatternsOf } from '../../pnpm-workspace.ts'
import { Globs, relativePath } from '../globs.ts'
import { ancestorsOf, fieldOf, stringsIn, type PackageJson } from '../resolver.ts'

/** If a folder is the root of a workspace: the folders of its members, among these files. */
export function workspacesOf(root: string, json: PackageJson, files: Iterable<string>): string[] {
  const ofNpm = stringsIn(fieldOf(json, 'workspaces').packages ?? json.workspaces)
  const patterns = new Globs([...ofNpm, ...pnpmPatternsOf(root)])
  const matching = [...files]
    .filter((file) => basename(file) === 'package.json')
    .map((file) => dirname(file))
    .filter((folder) => folder !== root && patterns.includes(relativePath(root, folder)))
  // A package.json within a member is a fixture or a template.
  return matching.filter((folder) => !ancestorsOf(dirname(folder)).some((above) => matching.includes(above)))
}

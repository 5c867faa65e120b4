import { readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { decodeLoosely } from '../../../../node/input/decode-text.ts'
import { Globs, relativePath } from '../globs.ts'
import { ancestorsOf, fieldOf, isFile, stringsIn, type PackageJson } from '../resolver.ts'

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

/** The list `packages` of pnpm-workspace.yaml, on several lines or in brackets. */
function pnpmPatternsOf(root: string): string[] {
  const file = join(root, 'pnpm-workspace.yaml')
  if (!isFile(file)) return []
  const text = decodeLoosely(readFileSync(file)).replaceAll(/#.*/g, '')
  const section = text.split(/^(?=\w)/m).find((each) => each.startsWith('packages:')) ?? ''
  const words = section.slice('packages:'.length).match(/'[^']*'|"[^"]*"|[^\s,[\]]+/g) ?? []
  return words.filter((word) => word !== '-').map((word) => word.replaceAll(/['"]/g, ''))
}

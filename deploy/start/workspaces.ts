import { globSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { workspacesOf } from '../../features/code/scan/folder/workspaces.ts'
import { parseObject } from '../../features/code/scan/resolver.ts'
import { readText, setting } from './project-files.ts'

/**
 * The folder of a workspace's member, as `npm --workspace`, `pnpm --filter` or `yarn workspace` names it.
 * Undefined unless exactly one member is meant.
 */
export function findWorkspace(root: string, wanted: string): string | undefined {
  const files = globSync('**/package.json', { cwd: root, exclude: (path) => basename(path) === 'node_modules' })
  const members = workspacesOf(
    root,
    jsonIn(root),
    files.map((file) => join(root, file)),
  )
  const nameOf = (folder: string): string => setting(jsonIn(folder), 'name') ?? ''
  const ways = [
    (folder: string) => nameOf(folder) === wanted,
    (folder: string) => folder === resolve(root, wanted),
    // pnpm lets a name go without its scope.
    (folder: string) => nameOf(folder).replace(/^@.*\//, '') === wanted,
  ]
  const found = ways.map((isMeant) => members.filter(isMeant)).find((all) => all.length > 0)
  return found?.length === 1 ? found[0] : undefined
}

function jsonIn(folder: string): Readonly<Record<string, unknown>> {
  return parseObject(readText(join(folder, 'package.json'))) ?? {}
}

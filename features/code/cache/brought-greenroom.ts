import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as shape from '../../../node/input/shapes.ts'
import { treeFolder } from './layout.ts'
import { storedManifest } from './stored-version.ts'

const GREENROOM_MANIFEST = /(?:^|\/)node_modules\/greenroom\/package\.json$/
const VERSIONED = shape.object({ version: shape.text(1, 256) })

/** The version of each copy of greenroom in a stored tree. It skips damaged files, which the tree's check reports. */
export function broughtGreenrooms(storeFolder: string, tree: string): string[] {
  const files = storedManifest(storeFolder, tree)?.manifest.files ?? []
  return files
    .filter(({ path }) => GREENROOM_MANIFEST.test(path))
    .map(({ path }) => join(treeFolder(storeFolder, tree), path))
    .filter((file) => existsSync(file))
    .flatMap((file) => shape.tryReadJson(VERSIONED, readFileSync(file, 'utf8'))?.version ?? [])
}

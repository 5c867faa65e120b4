import { join } from 'node:path'
import { fieldOf, parseObject } from '../../features/code/scan/resolver.ts'
import { projectFolder } from '../process/instance-environment.ts'
import type { ReleaseContext } from '../process/release-context.ts'
import { noteDroppedVariables } from '../process/script-shell.ts'
import { readText, setting } from '../start/project-files.ts'
import { isInRange } from './version-range.ts'

/** Notes on what this host lacks for a release. As under `npm start`, the release runs anyway. */
export function checkHost(context: ReleaseContext): string[] {
  const dropped = context.release.start && noteDroppedVariables(context.variables)
  return [noteWrongNode(context), dropped].filter((note) => note !== undefined)
}

function noteWrongNode(context: ReleaseContext): string | undefined {
  const json = parseObject(readText(join(projectFolder(context), 'package.json'))) ?? {}
  const range = setting(fieldOf(json, 'engines'), 'node')
  if (range === undefined || isInRange(process.versions.node, range)) return undefined
  const cure = 'run greenroom with such a Node there, or change "engines" in package.json'
  return `${context.name} asks for Node ${range}, and this host runs it with ${process.versions.node}: ${cure}`
}

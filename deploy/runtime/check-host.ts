import { join } from 'node:path'
import { fieldOf, parseObject } from '../../features/code/scan/resolver.ts'
import { projectFolder } from '../process/instance-environment.ts'
import type { ReleaseContext } from '../process/release-context.ts'
import { noteDroppedVariables } from '../process/script-shell.ts'
import { readText, setting } from '../start/project-files.ts'

/** Notes on what this host lacks for a release. As under `npm start`, the release runs anyway. */
export async function checkHost(context: ReleaseContext): Promise<string[]> {
  const dropped = context.release.start && noteDroppedVariables(context.variables)
  return [await noteWrongNode(context), dropped].filter((note) => note !== undefined)
}

async function noteWrongNode(context: ReleaseContext): Promise<string | undefined> {
  const json = parseObject(readText(join(projectFolder(context), 'package.json'))) ?? {}
  const range = setting(fieldOf(json, 'engines'), 'node')
  if (!range) return undefined
  const { default: satisfies } = await import('semver/functions/satisfies.js')
  if (satisfies(process.versions.node, range, { includePrerelease: true })) return undefined
  const cure = 'run greenroom with such a Node there, or change "engines" in package.json'
  return `${context.name} asks for Node ${range}, and this host runs it with ${process.versions.node}: ${cure}`
}

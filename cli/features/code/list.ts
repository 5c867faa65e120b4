import { resolve } from 'node:path'
import { openOutput } from '../../kit/output/output.ts'
import { visible } from '../../../node/actor/safe-text.ts'
import { ownPlatform } from '../../../features/code/format/platform.ts'
import { Project } from '../../../features/code/scan/project.ts'
import type { CodeOptions } from './declare.ts'
import { printVersion } from './print-version.ts'

/** `greenroom ship --list`: what a host of this machine's platform would be sent. */
export async function listShipped(modules: readonly string[], options: CodeOptions['ship']): Promise<void> {
  const out = openOutput(options.json === true)
  const project = new Project({ warn: (message) => out.note(visible(message)) })
  const entries = modules.map((module) => resolve(module))
  try {
    await printVersion(await project.version(entries, ownPlatform()), out)
  } finally {
    await project.close()
  }
}

import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { checkout, newProject } from '../../test/support/installed.ts'

export interface Project extends Disposable {
  readonly folder: string
}

/**
 * Installs greenroom and `packages`, with a copy of these programs. A root that runs from the sources bundles them, and
 * its pages would reuse that memory unseen.
 */
export async function installProject(...packages: string[]): Promise<Project> {
  const folder = await newProject({ packages })
  for (const part of ['bench/pages', 'bench/timing'])
    cpSync(join(checkout, part), join(folder, part), { recursive: true })
  writeFileSync(join(folder, 'index.ts'), "export * from 'greenroom'\n")
  return { folder, [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }) }
}

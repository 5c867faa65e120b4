import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { type Host, whyNoNetwork } from '../../hosts/support/network.ts'
import { firewalledHosts } from '../../hosts/support/routes.ts'
import { newProject } from '../../support/installed.ts'
import { type Program, startProgram } from '../../support/program.ts'

export const COMMAND = 'node_modules/.bin/greenroom'

interface InstalledHosts {
  readonly hosts: readonly [Host, Host]
  /** Runs a file of the project. */
  readonly start: (host: Host, file: string, ...args: string[]) => Promise<Program>
}

/** Two firewalled hosts of mesh 'routes', and a project with the installed package. All end with the test. */
export async function installedHosts(
  files: Record<string, string>,
  skip: (why: string) => never,
): Promise<InstalledHosts> {
  const reason = whyNoNetwork()
  if (reason !== undefined) skip(reason)
  const project = await newProject({ manifest: { name: 'shop', type: 'module' } })
  onTestFinished(() => rm(project, { recursive: true, force: true }))
  for (const [name, text] of Object.entries(files)) await writeFile(join(project, name), text)
  const machines = firewalledHosts(skip)
  onTestFinished(() => machines[Symbol.dispose]())
  return {
    hosts: machines.hosts as [Host, Host],
    start: async (host, file, ...args) =>
      await startProgram(join(project, file), {
        args,
        cwd: project,
        command: host.command,
        env: { ...machines.env(host), GREENROOM_MESH: 'routes' },
        fromModules: true,
      }),
  }
}

// Deploying generated projects with the installed package, to a host that has no registry and no view of the project.
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Host, whyNoNetwork } from '../../hosts/support/network.ts'
import { eventually } from '../../support/eventually.ts'
import { execute, INSTALL_MS, newProject } from '../../support/installed.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { CodeHosts, STEP_MS } from './code-hosts.ts'
import { generateProject, NO_TELEMETRY, type Recipe } from './generated-projects.ts'

export interface Case {
  readonly name: string
  readonly recipe: Recipe
  /** Whether the user runs `npm run build` before each deploy. */
  readonly isBuilt?: boolean
  readonly flags?: readonly string[]
  /** Paths, and a part of each one's body. */
  readonly pages: Readonly<Record<string, string>>
  /** Replaces text in a file, so that a page says "edited". */
  readonly edit: readonly [file: string, from: string, to: string]
}

const reason = whyNoNetwork()
/** No framework's default. */
const PORT = '8123'

/** Runs on the host, because Fastify listens only on the loopback interface. */
async function startLoad({ command }: Host, paths: readonly string[]): Promise<Program> {
  const args = paths.map((path) => `http://127.0.0.1:${PORT}${path}`)
  return await startProgram(new URL('../fixtures/http-load.ts', import.meta.url), { args, command, fromModules: true })
}

async function applyEdit(folder: string, [file, from, to]: Case['edit']): Promise<void> {
  const text = await readFile(join(folder, file), 'utf8')
  await writeFile(join(folder, file), text.replace(from, to))
}

/** Declares a test for each project. */
export function testGeneratedProjects(cases: readonly Case[]): void {
  describe.skipIf(reason !== undefined)(
    `deploying a generated project${reason === undefined ? '' : `: ${reason}`}`,
    { timeout: 2 * INSTALL_MS },
    () => {
      let bare: string

      beforeAll(async () => {
        bare = await newProject()
      }, INSTALL_MS)
      afterAll(() => rm(bare, { recursive: true, force: true }))

      test.each(cases)('$name runs as it is, and its rollouts fail no request', async (project) => {
        const workspace = await generateProject(project.recipe)
        const folder = join(workspace, 'app')
        const build = async (): Promise<void> => {
          if (project.isBuilt === true) await execute('npm', ['run', 'build'], folder, { env: NO_TELEMETRY })
        }
        const hosts = new CodeHosts(['alpha'], { workspace, bare })
        const alpha = hosts.host('alpha')
        const peer = await hosts.up('alpha', { env: NO_TELEMETRY })

        await build()
        const flags = ['--port', PORT, '--instances', '2', '--health', '/', ...(project.flags ?? [])]
        await hosts.greenroom('deploy', '.', '--on', 'alpha', '--trial', '0', ...flags)
        const load = await startLoad(alpha, Object.keys(project.pages))
        for (const text of Object.values(project.pages)) await load.waitForLine(text)

        await applyEdit(folder, project.edit)
        await build()
        await hosts.greenroom('deploy', '.')
        await load.waitForLine('edited')
        // The same version starts beside itself.
        await hosts.greenroom('deploy', '.', '--env', 'EDITION=3')
        load.endInput()
        expect((await load.waitForExit(STEP_MS)).code).toBe(0)
        expect(load.stdout.filter((line) => line.startsWith('failed'))).toEqual([])

        await hosts.greenroom('undeploy', 'app', '--on', 'alpha')
        await eventually(
          'only the peer is left',
          () => hosts.machines.network.pidsOn(alpha).join() === String(peer.pid),
        )
      })
    },
  )
}

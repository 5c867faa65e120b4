// Deploying with the installed package, to hosts that have only greenroom, no registry and no view of the project.
import { rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { DeploymentRow } from '../../deploy/status/deployment-rows.ts'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { fixtureSource } from '../support/fixture-source.ts'
import { INSTALL_MS, newProject } from '../support/installed.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { useScaledWaits } from '../support/scaled-waits.ts'
import { CodeHosts, STEP_MS } from './support/code-hosts.ts'
import { newWorkspace, writeFiles } from './support/workspace.ts'

const reason = whyNoNetwork()

useScaledWaits()

const shop = (edition: number): string =>
  fixtureSource(new URL('fixtures/workspace/shop.ts', import.meta.url)).replace('$EDITION', String(edition))

const LOAD = fixtureSource(new URL('fixtures/workspace/load.ts', import.meta.url))

describe.skipIf(reason !== undefined)(
  `deploying${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: 2 * INSTALL_MS },
  () => {
    let bare: string
    let workspace: string

    beforeAll(async () => {
      bare = await newProject()
      workspace = await newWorkspace('npm')
      await writeFiles(workspace, { 'app/load.ts': LOAD })
    }, INSTALL_MS)
    afterAll(async () => {
      for (const folder of [bare, dirname(workspace)]) await rm(folder, { recursive: true, force: true })
    })

    async function deploy(
      hosts: CodeHosts,
      edition: number,
      ...on: string[]
    ): Promise<{ code: number | null; output: string }> {
      await writeFiles(workspace, { 'app/shop.ts': shop(edition) })
      const command = await hosts.start('deploy', 'shop.ts', '--group', 'shops', '--trial', '0', '--on', ...on)
      const { code } = await command.waitForExit(2 * STEP_MS)
      return { code, output: [...command.stdout, ...command.stderr].join('\n') }
    }

    async function deployments(hosts: CodeHosts): Promise<DeploymentRow[]> {
      return JSON.parse(await hosts.greenroom('deployments', '--json')) as DeploymentRow[]
    }

    test('a host that is killed and started again runs its deployment, and takes no release that was not meant for it', async () => {
      const hosts = new CodeHosts(['alpha', 'beta'], { workspace, bare })
      for (const name of ['alpha', 'beta']) await hosts.up(name)
      const states = async (): Promise<string> =>
        (await deployments(hosts))
          .map(({ host, state, behind }) => `${host.name} ${state}${behind ? ' behind' : ''}`)
          .join(', ')
      expect(await deploy(hosts, 1, 'alpha', 'beta')).toMatchObject({ code: 0 })

      hosts.machines.network.killProcesses(hosts.host('beta'))
      // Until then, `deployments` fails because a member does not answer.
      const isDropped = async (): Promise<boolean> => !(await hosts.greenroom('members')).includes('beta')
      await pollSlowly('the mesh has given beta up', isDropped, STEP_MS)
      expect(await states()).toBe('alpha running, beta away')
      expect(await deploy(hosts, 3, 'alpha')).toMatchObject({ code: 0 })
      await hosts.up('beta')
      await hosts.untilDeployments(/beta.*running, behind/)
      expect(await states()).toBe('alpha running, beta running behind')

      const load = await hosts.start('run', 'load.ts')
      for (const answer of ['edition 3 on alpha', 'edition 1 on beta']) await load.waitForLine(answer, STEP_MS)
    })
  },
)

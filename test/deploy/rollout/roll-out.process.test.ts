import { expect, test } from 'vitest'
import { chooseRollout } from '../../../deploy/rollout/choose-rollout.ts'
import { DeployedCode } from '../../../deploy/rollout/deployed-code.ts'
import type { OnEvent, RolloutEvent } from '../../../deploy/rollout/events.ts'
import { type MeshAccess, readHosts } from '../../../deploy/rollout/hosts.ts'
import { rollOut } from '../../../deploy/rollout/roll-out.ts'
import { releaseSender } from '../../../deploy/rollout/send-release.ts'
import { findSource } from '../../../deploy/rollout/source.ts'
import { deploymentOf } from '../../../deploy/status/merged-deployment.ts'
import { joinMesh, observeMesh } from '../../../index.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { ShopProject } from '../support.ts'

const directory = useRuntimeDir()

async function deploy(file: string, mesh: MeshAccess, onEvent: OnEvent): Promise<void> {
  const hosts = await readHosts(mesh)
  const deployment = deploymentOf('shop', hosts.answers)
  const on = { hosts: hosts.members.map(({ name, id }) => ({ name, id })), where: [] }
  const rollout = chooseRollout({ on, trial: 50 }, deployment, hosts, false)
  // The scan warns that the file is newer than this process.
  const code = new DeployedCode(findSource(file)!, {}, () => {})
  const release = { code, groups: [], drainMs: 1_000, stopFirst: false }
  const releaseFor = releaseSender(release, rollout, deployment, onEvent)
  try {
    await rollOut({ ...rollout, deployment, hosts, releaseFor }, mesh, onEvent)
  } finally {
    await code.close()
  }
}

test('a program deploys without the command, and gets each step as an event and a failure as an error', async () => {
  const project = new ShopProject(directory.path)
  await using _alpha = await joinMesh({ mesh: 'studio', name: 'alpha', allowCode: true, profile: 'lan' })
  await using observer = await observeMesh({ mesh: 'studio' })
  const members = await observer.members()
  const mesh: MeshAccess = { members: () => members, portal: (member) => observer.portal(member) }
  const host = { name: 'alpha' }

  const events: RolloutEvent[] = []
  await deploy(project.write('one'), mesh, (event) => events.push(event))
  // These two depend on the machine's speed.
  expect(events.filter(({ type }) => type !== 'uploading' && type !== 'slow')).toMatchObject([
    { type: 'uploaded', host },
    { type: 'changing', host, release: { serial: 1 } },
    { type: 'changed', host, outcome: { hasStarted: true } },
    { type: 'on trial', hosts: [host], ms: 50 },
  ])

  const broken = project.write('two', { top: "throw new Error('no till')" })
  await expect(deploy(broken, mesh, () => {})).rejects.toMatchObject({ code: 'DEPLOY_FAILED', host })
})

// What a member may ask of a host.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import {
  DEPLOY_RELEASE,
  DEPLOY_WITH_COMMAND,
  DEPLOYMENT_VARIABLES,
  DEPLOYMENTS,
  SET_UP_DEPLOYED,
  UNDEPLOY,
} from '../../deploy/builtins.ts'
import type { DeploymentRecord } from '../../deploy/records/deployment.ts'
import { waitForActor } from '../../index.ts'
import { ask, askStream } from '../../rpc/functions/define-builtin.ts'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { Machine } from '../support/machine.ts'
import { freePort, Site } from './site.ts'
import { Host, useStudio } from './studio.ts'
import { command, NEVER_LOADS, price, rows, startCommand } from './support.ts'

const studio = useStudio()
vi.setConfig({ testTimeout: deadline(300_000) })

async function up(name: string, ...flags: string[]): Promise<Host> {
  return await new Host(studio, name, flags).start()
}

const deploy = async (code: number, ...args: string[]) => await command(code, 'deploy', ...args)

// Security: Deploy or undeploy without the right
test('deploying needs its right, and a deployment outlasts the grant', async () => {
  await using alpha = await up('alpha', '--grants', 'required')
  const [holder] = /12D3\w+/.exec((await command(0, 'can')).stdout)!
  const grant = async (...rights: string[]): Promise<void> => {
    const text = await alpha.machine.run('grant', holder, rights.join(','))
    const accepting = await new Machine(studio.folder, {
      env: { XDG_RUNTIME_DIR: studio.folder, XDG_STATE_HOME: process.env.XDG_STATE_HOME },
    }).run('grant', '--accept', text)
    expect(accepting).not.toBe('')
  }
  expect((await command(1, 'deployments')).stderr).toContain("'see'")
  await grant('all', 'code')
  expect((await deploy(1, studio.project.write('one'), '--on', 'alpha')).stderr).toContain("'deploy'")
  await alpha.machine.run('deploy', studio.project.file, '--on', 'alpha', '--trial', '0')
  for (const args of [
    ['undeploy', 'shop'],
    ['restart', 'shop'],
    ['exec', 'shop', '--', 'true'],
  ])
    expect((await command(1, ...args)).stderr).toContain("'deploy'")
  await grant('deploy')
  await deploy(0, studio.project.write('two'))
  const [before] = await rows()
  const starting = deploy(1, studio.project.write('three', { top: NEVER_LOADS }))
  await alpha.program.waitForLine('loading', 30_000)
  const executing = startCommand('exec', 'shop', '--', 'echo running; sleep 100')
  await executing.waitForLine('running', 30_000)
  await alpha.machine.run('revoke', holder)
  expect((await executing.waitForExit(30_000)).code).toBe(1)
  expect((await starting).stderr).toContain('was revoked')
  expect(JSON.parse(await alpha.machine.run('deployments', '--json'))).toEqual([before])
})

// Security: Deploy a file outside the shipped version
test('a host refuses malformed orders, and writes no record outside its folder', async () => {
  await using alpha = await up('alpha')
  await deploy(0, studio.project.write('one'), '--on', 'alpha', '--name', '../shop')
  const folder = join(alpha.kept, 'deployments')
  expect(readdirSync(folder)).toEqual(['%2E%2E%2Fshop.json'])
  const stored = readFileSync(join(folder, '%2E%2E%2Fshop.json'), 'utf8')
  const { current, ...record } = JSON.parse(stored) as DeploymentRecord
  const portal = await waitForActor('alpha')
  for (const bad of [
    { entry: '../other/shop.ts' },
    { entry: '/shop.ts' },
    { entry: 'C:\\shop.ts' },
    { version: '..' },
  ]) {
    const order = { ...record, serial: 9, checksRuns: false, release: { ...current!, ...bad } }
    await expect(ask(portal, DEPLOY_RELEASE, order)).rejects.toThrow('the order is malformed')
  }
  await expect(ask(portal, UNDEPLOY, { ...record, action: 'remove' })).rejects.toThrow('another command')
  const start = { url: '', main: 'serve', startMs: 1_000 }
  await expect(ask(await waitForActor('../shop'), SET_UP_DEPLOYED, '', [], start)).rejects.toThrow(/only|own/)
  await expect(ask(await waitForActor('laptop'), UNDEPLOY, { ...record, action: 'remove' })).rejects.toThrow(
    '--allow-code',
  )
  expect(readFileSync(join(folder, '%2E%2E%2Fshop.json'), 'utf8')).toBe(stored)
})

// Security: Run a script or set a variable with only the right to roll back
test('without the right to ship code, a member can roll a folder back, but neither change nor call it', async () => {
  const site = new Site(studio.folder, await freePort())
  await using alpha = await up('alpha', '--grants', 'required')
  await alpha.machine.run('deploy', site.writeMember('one'), ...site.flags, '--trial', '0', '--env', 'A=1')
  await alpha.machine.run('deploy', site.writeMember('two'))
  const [holder] = /12D3\w+/.exec((await command(0, 'can')).stdout)!
  await alpha.machine.run('grant', holder, 'see,deploy')
  const portal = await waitForActor('alpha')
  const [status] = await eventually('it holds the grant', async () => await ask(portal, DEPLOYMENTS))
  const current = status!.current!
  const script = { ...current, start: { ...current.start!, run: 'node -e 0' } }
  const variable = { ...current, settings: { ...current.settings, variables: { id: 'new', names: ['A'] } } }
  const later = { ...current.rollout, id: 'later', serial: 9, stamp: Date.now() }
  const fallback = { ...current, start: { ...current.start!, lenientBefore: 'node -e 0' } }
  for (const changed of [script, variable, fallback]) {
    const release = { ...changed, rollout: later }
    const order = { ...status!, serial: 9, checksRuns: false, release, variables: [['A', '2']] as const }
    await expect(ask(portal, DEPLOY_RELEASE, order)).rejects.toThrow("'code'")
    await expect(Array.fromAsync(askStream(portal, DEPLOY_WITH_COMMAND, order))).rejects.toThrow("'code'")
  }
  expect((await command(1, 'exec', 'site', '--', 'true')).stderr).toContain("'code'")
  await expect(ask(portal, DEPLOYMENT_VARIABLES, 'site', current.settings!.variables!.id)).rejects.toThrow("'code'")
  await expect((await waitForActor('site')).run(price)).rejects.toThrow("'call shop#price'")
  await deploy(0, 'site', '--rollback')
  expect(await site.get()).toBe('one')
})
